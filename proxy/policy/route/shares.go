package route

// Shares returns the part of the requests that each side gets, from 0 to 1.
func (s *Split) Shares() []float64 {
	out := make([]float64, len(s.ends))
	begin := uint64(0)
	for i, end := range s.ends {
		if sum := s.ends[len(s.ends)-1]; sum > 0 {
			out[i] = float64(end-begin) / float64(sum)
		}
		begin = end
	}
	return out
}
