package nginx

import (
	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

const noFixedRate = "a route needs a fixed number of bytes here: set its bandwidth"

// bandwidth converts limit_rate and limit_rate_after. A value of $limit_rate takes precedence.
func (s *site) bandwidth(at *scope, p place, r *registry.Route) {
	rate := s.bytesOf(p, at.get("limit_rate"))
	if n, ok := size(p.vars.set["limit_rate"]); ok {
		rate = n
	}
	if rate > 0 {
		r.Bandwidth = &registry.Bandwidth{Rate: allowed.Bandwidth.Clamp(rate), After: allowed.Unthrottled.Clamp(s.bytesOf(p, at.get("limit_rate_after")))}
		if d := at.get("limit_rate"); d != nil && r.Pool != "" {
			s.remark(d, "the server's connection stays busy during a slow download, since Pharos does not store the response on disk")
		}
	}
}

// bytesOf returns the size that a directive has, or 0. d may be nil.
func (s *site) bytesOf(p place, d *directive.Directive) int64 {
	if d == nil {
		return 0
	}
	text, _ := p.vars.text(d.Arg(1))
	n, ok := size(text)
	if !ok && text != "" {
		s.Say(d, convert.Lost, noFixedRate)
		return 0
	}
	s.Say(d, convert.Converted, "")
	return n
}
