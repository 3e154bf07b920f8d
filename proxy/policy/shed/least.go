package shed

// NoRoom is a limit that admits nothing. It cannot be 0, which means no limit.
const NoRoom = -1

// Least returns the smallest of several limits, where 0 means no limit. It is
// used to combine the limits of the configuration, of the servers and of [Gradient].
func Least(limits ...int) int {
	least := 0
	for _, l := range limits {
		if (l > 0 || l == NoRoom) && (least == 0 || l < least) {
			least = l
		}
	}
	return least
}
