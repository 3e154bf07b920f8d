package step

// FailureHeaders are fields for the errors that the proxy itself generates. They are not a step, since a request can
// fail before any step has seen it.
type FailureHeaders struct {
	Fixed Edits  // Its Set has the fields without variables.
	Texts *Texts // Its ResponseHeaders are the other fields. It is nil if there are none.
}

// For returns edits whose Set has the fields for a request. They are valid until the request ends.
func (h *FailureHeaders) For(r Request) *Edits {
	if h.Texts == nil {
		return &h.Fixed
	}
	f := h.Texts.filling(r)
	return f.edits(&h.Fixed, h.Texts.ResponseHeaders)
}
