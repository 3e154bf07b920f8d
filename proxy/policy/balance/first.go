package balance

import "time"

// first always picks the first of so many members. A request that finds it full gets the next one from [Another].
type first int

// Pick implements [Picker].
func (members first) Pick(uint64, time.Duration) int {
	if members == 0 {
		return -1
	}
	return 0
}
