package balance

import "time"

// first always picks the first member. Its value is the number of members. A request that finds that member full gets the next
// one from [Another].
type first int

// Pick implements [Picker].
func (members first) Pick(uint64, time.Duration) int {
	if members == 0 {
		return -1
	}
	return 0
}
