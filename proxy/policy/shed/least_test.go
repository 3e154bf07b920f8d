package shed

import "testing"

func TestLeast(t *testing.T) {
	for _, tt := range []struct {
		limits []int
		want   int
	}{{nil, 0}, {[]int{0, 0}, 0}, {[]int{0, 7, 5}, 5}, {[]int{3, 0}, 3}} {
		if got := Least(tt.limits...); got != tt.want {
			t.Errorf("Least(%v) = %d, want %d", tt.limits, got, tt.want)
		}
	}
}
