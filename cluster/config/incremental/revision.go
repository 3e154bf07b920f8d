package incremental

import (
	"reflect"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// valid is a configuration that has passed all checks.
type valid struct {
	config config.Config
	states int // the states of all regular expressions: at least as many as a check of the whole counts
}

// revision is a configuration that has most certificates, listeners and pools of a valid one.
// It needs only a part of the checks.
type revision struct {
	config config.Config
	added  []newObject
}

// newObject is a certificate, a listener or a pool that the valid configuration does not have in this form.
type newObject struct {
	alone config.Config
	doc   *schema.Decoder // It is nil without a document.
	// places has the index of each child in the valid version of the object, or -1 for a new child.
	// If it is nil, all children need their checks.
	places []int
}

func certificateList(c *config.Config) *[]config.Certificate { return &c.Certificates }

func listenerList(c *config.Config) *[]config.Listener { return &c.Listeners }

func poolList(c *config.Config) *[]config.Pool { return &c.Pools }

// mostChanged is the largest number of objects that are checked one by one.
const mostChanged = 100

// add notes a new object. It returns false if there are too many.
func (r *revision) add(one newObject) bool {
	r.added = append(r.added, one)
	return len(r.added) <= mostChanged
}

// check returns false if the revision may have an error. The caller then checks it as a whole, for the right message.
func (r *revision) check(before valid, open credential.Opener, refusals []config.Refusals) (valid, bool) {
	c := config.NewChecker(r.config, open)
	c.Regexps.States = before.states // A removed regex still counts until the whole configuration is checked again.
	if !r.sameSettings(before.config) {
		c.Network(r.config)
	}
	for _, one := range r.added {
		c.Source, c.Matches = one.doc, one.places
		c.Changed(one.alone)
	}
	c.Source, c.Matches = nil, nil
	if len(c.Errors) > 0 || !r.namesFit(before.config, c) || !r.secretsOpen(open) {
		return valid{}, false
	}
	c.Earlier = &before.config
	if c.Relations(r.config); len(c.Errors) > 0 {
		return valid{}, false
	}
	return valid{r.config, c.Regexps.States}, !r.isRefused(before.config, open, refusals)
}

// isRefused calls the refusals with as little of the configuration as possible.
func (r *revision) isRefused(before config.Config, open credential.Opener, refusals []config.Refusals) bool {
	c := r.config
	if r.sameSettings(before) {
		c = r.affected(before)
	}
	return len(config.Refused(c, open, refusals)) > 0
}

// sameSettings reports whether nothing but certificates, listeners and pools has changed.
func (r *revision) sameSettings(before config.Config) bool {
	c := r.config
	c.Certificates, c.Listeners, c.Pools = before.Certificates, before.Listeners, before.Pools
	return reflect.DeepEqual(c, before)
}

// revise finds the objects of c that an earlier configuration lacks. It returns false if there are too many.
func revise(before, c config.Config) (*revision, bool) {
	r := &revision{config: c}
	return r, addNew(r, before, certificateList) && addNew(r, before, listenerList) && addNew(r, before, poolList)
}

// namesFit reports whether the objects have different names, are not too many, and refer to no removed object.
func (r *revision) namesFit(before config.Config, c *config.Checker) bool {
	now := reflect.ValueOf(&r.config).Elem()
	for key, names := range c.Known {
		f := schema.Of(now.Type()).ByKey[key]
		if now.Field(f.Index).Len() != len(names) || f.Max > 0 && len(names) > f.Max {
			return false
		}
	}
	complete := true
	find := func(o objects.ID) {
		_, known := c.Known[o.List][o.Name]
		complete = complete && known
	}
	objects.Each(&before, func(o objects.ID, _ reflect.Value) { find(o) })
	if !complete {
		complete = true
		objects.References(now, "", find)
	}
	return complete
}

// secretsOpen reports whether all sealed secrets can still be opened. A rotation may have deleted their key.
func (r *revision) secretsOpen(open credential.Opener) bool {
	_, err := r.config.MapKeys(func(purpose, secret string) (_ string, err error) {
		if open != nil && strings.HasPrefix(secret, credential.SealedPrefix) {
			_, err = open(purpose, secret)
		}
		return secret, err
	})
	return err == nil
}

// addNew notes the objects of one list that an earlier configuration lacks. It returns false if there are too many.
func addNew[T any](r *revision, before config.Config, of func(*config.Config) *[]T) bool {
	is, was := *of(&r.config), *of(&before)
	for i, at := range objects.Match(was, is) {
		if at >= 0 {
			continue
		}
		var one newObject
		if old := objects.Find(was, objects.Name(&is[i])); old != nil && objects.IsLarge(old) && checksAlike(old, &is[i]) {
			one.places = objects.MatchChildren(old, &is[i])
		}
		if *of(&one.alone) = is[i : i+1]; !r.add(one) {
			return false
		}
	}
	return true
}

// checksAlike reports whether a child that was valid in one version of an object is also valid in another one,
// as far as the rules for a single child go.
func checksAlike[T any](was, is *T) bool {
	if a, ok := any(was).(*config.Listener); ok {
		b := any(is).(*config.Listener)
		return a.Protocol == b.Protocol && a.PathNormalization == b.PathNormalization
	}
	return reflect.DeepEqual(objects.Childless(*was), objects.Childless(*is))
}
