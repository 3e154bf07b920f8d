package node

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cluster/registry"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/step/cache"
)

// addCaches gives out, which was made of l, the steps that answer from memory. They come behind
// all others, so that these take part in what the cache answers, as they do in a server's response.
func addCaches(out *proxy.Listener, l registry.Listener) {
	for i, r := range l.Routes {
		if r.Cache == nil {
			continue
		}
		asks := l.Auth
		if r.Auth != nil {
			asks = r.Auth
		}
		known := asks != nil && *asks.Enabled || l.TLS != nil && l.TLS.ClientAuth != registry.ClientAuthNone
		out.Routes[i].Steps = append(out.Routes[i].Steps, &cache.Step{
			Shelf: shelf(l.Name, r), MaxSize: r.Cache.MaxSize, MaxObject: r.Cache.MaxObject, DefaultTTL: r.Cache.DefaultTTL, Known: known,
			NeedsValidator: r.Cache.NeedsValidator, MaxTTL: r.Cache.MaxTTL,
		})
	}
}

// shelf names a route as it is now. Once it is changed, it may lead to another pool or rewrite
// requests in another way, so what was stored before is not used.
func shelf(listener string, r registry.Route) string {
	text, err := json.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("route %s cannot be written as JSON: %v", r.Name, err)) // it was read from a document
	}
	sum := sha256.Sum256(slices.Concat([]byte(listener), []byte{0}, text))
	return string(sum[:16])
}
