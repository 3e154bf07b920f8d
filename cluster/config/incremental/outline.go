package incremental

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// outline has the digests of a document's parts. To compare decoded objects would not be enough: a key that is written
// with its default value can be an error.
type outline struct {
	objects  map[string][]yamldoc.Digest // those of the certificates, listeners and pools, by the key of their list
	settings yamldoc.Digest              // that of the rest, with the keys of these lists
}

func outlineOf(root yamldoc.Node) outline {
	var digester yamldoc.Digester
	o := outline{objects: map[string][]yamldoc.Digest{}}
	root.Pairs = slices.Clone(root.Pairs)
	for i := range root.Pairs {
		p := &root.Pairs[i]
		if p.Key != "certificates" && p.Key != "listeners" && p.Key != "pools" {
			continue
		}
		for k := range p.Value.Items {
			o.objects[p.Key] = append(o.objects[p.Key], digester.Of(&p.Value.Items[k]))
		}
		p.Value.Items = nil
	}
	o.settings = digester.Of(&root)
	return o
}

// rereading makes a revision of a valid configuration from the next version of its document.
type rereading struct {
	revision
	root    yamldoc.Node
	was, is outline
}

// decode decodes the objects that are written differently, and keeps the others. It returns false if other parts or too
// many objects have changed, or if one has an error.
func (r *rereading) decode() bool {
	return r.was.settings == r.is.settings &&
		decodeList(r, "certificates", certificateList) && decodeList(r, "listeners", listenerList) && decodeList(r, "pools", poolList)
}

func decodeList[T any](r *rereading, key string, of func(*config.Config) *[]T) bool {
	was, is := r.was.objects[key], r.is.objects[key]
	if slices.Equal(was, is) {
		return true
	}
	places := make(map[yamldoc.Digest]int, len(was))
	for i, digest := range was {
		places[digest] = i
	}
	earlier, written := *of(&r.config), r.root.Under(key).Items
	list := slices.Grow([]T(nil), len(is))
	for i, digest := range is {
		if at, ok := places[digest]; ok {
			list = append(list, earlier[at])
			continue
		}
		var one newObject
		alone := yamldoc.Pair{Key: key, Value: yamldoc.Node{Kind: yamldoc.List, Items: written[i : i+1]}}
		one.doc = schema.Decode(yamldoc.Node{Kind: yamldoc.Mapping, Pairs: []yamldoc.Pair{alone}}, &one.alone, config.DocumentOptions())
		if len(one.doc.Errors) > 0 || !r.add(one) {
			return false
		}
		list = append(list, (*of(&one.alone))[0])
	}
	*of(&r.config) = list
	return true
}
