package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// ParsePart is like ParseWith for the document of an owner. It checks each object alone, and that the objects refer only
// to each other. All other rules need the whole configuration: see With. cluster has the shared listeners, and may be empty.
func ParsePart(open credential.Opener, file string, doc []byte, cluster Config) (Config, error) {
	d := readPart(file, doc)
	if d.source == nil {
		return Config{}, d.Check(nil)
	}
	c := NewChecker(d.Config, open)
	c.Source, c.Incomplete, c.Extensions, c.shared = d.source, d.source.IncompleteLists(), true, cluster.Index()
	c.Incomplete["vips"], c.Incomplete["owners"], c.Incomplete["kubernetes"] = true, true, true
	c.only("", d.Root, "belongs in the platform's document: that of an owner has certificates, listeners and pools", "certificates", "listeners", "pools")
	for i := range d.Config.Listeners {
		if items := under(d.Root, "listeners").Items; d.Config.Listeners[i].Extends() && i < len(items) {
			const why = "cannot be set on a shared listener, to which an owner adds only routes and tls.certificates: for a listener of your own, write vip, port and protocol"
			path := diag.Element("listeners", i)
			c.only(path, items[i], why, "name", "routes", "tls")
			if tls := under(items[i], "tls"); tls != nil {
				c.only(path+".tls", *tls, why, "certificates")
			}
		}
	}
	if len(c.Errors) == 0 {
		c.objects(d.Config)
	}
	if err := yamldoc.BlameBlanks(doc, append(d.source.Errors, d.source.Locate(c.Errors)...)).In(file); err != nil {
		return Config{}, err
	}
	return d.Config, nil
}

// readPart reads and decodes a document. Entries for the same shared listener, as from several files, become one.
func readPart(file string, doc []byte) *Document {
	d := ReadDocument(file, doc)
	if list := under(d.Root, "listeners"); list != nil {
		var joined []yamldoc.Node
		first := map[string]int{}
		for _, item := range list.Items {
			if name := under(item, "name"); name != nil && under(item, "vip") == nil {
				if at, again := first[name.Text]; again {
					joined[at] = join(joined[at], item)
					continue
				}
				first[name.Text] = len(joined)
			}
			joined = append(joined, item)
		}
		list.Items = joined
	}
	d.Decode()
	return d
}

// under returns the value of a key, or nil.
func under(mapping yamldoc.Node, key string) *yamldoc.Node {
	if i := slices.IndexFunc(mapping.Pairs, func(p yamldoc.Pair) bool { return p.Key == key }); i >= 0 {
		return &mapping.Pairs[i].Value
	}
	return nil
}

// join returns a list with the elements of two lists, or a mapping with the joined values of two mappings.
func join(a, b yamldoc.Node) yamldoc.Node {
	a.Items, a.Pairs = append(a.Items[:len(a.Items):len(a.Items)], b.Items...), slices.Clone(a.Pairs)
	for _, p := range b.Pairs {
		if value := under(a, p.Key); value != nil && value.Kind == p.Value.Kind {
			*value = join(*value, p.Value)
		} else if p.Value.Kind != yamldoc.Null {
			a.Pairs = append(slices.DeleteFunc(a.Pairs, func(q yamldoc.Pair) bool { return q.Key == p.Key && q.Value.Kind == yamldoc.Null }), p) // The decoder refuses a second one.
		}
	}
	return a
}

// only refuses all keys of a mapping but some.
func (c *Checker) only(path string, n yamldoc.Node, why string, keys ...string) {
	for _, p := range n.Pairs {
		if !slices.Contains(keys, p.Key) {
			c.Add(diag.Join(path, p.Key), "%s", why)
		}
	}
}

// checkExtension checks the routes that an owner's document adds to a shared listener.
func (l Listener) checkExtension(c *Checker, path string) {
	var paths PathNormalization
	if shared := c.shared.Listener(l.Name); shared != nil {
		paths = shared.PathNormalization
	}
	for i := range l.Routes {
		l.Routes[i].check(c, diag.Element(path+".routes", i), l.Name, paths)
	}
}

// Locate adds positions to errors that have the paths of a document's part.
func Locate(file string, doc []byte, errs diag.FieldErrors) diag.FieldErrors {
	if d := readPart(file, doc); d.source != nil {
		errs = d.source.Locate(errs)
	}
	_ = errs.In(file) // It sorts them, and adds the file.
	return errs
}

// ownedObject is a VIP, certificate, listener, route or pool.
type ownedObject struct{ kind, name, owner, path string }

// eachOwned calls visit for the objects that can have an owner.
func (c Config) eachOwned(visit func(ownedObject)) {
	for i := range c.VIPs {
		visit(ownedObject{"VIP", c.VIPs[i].Name, c.VIPs[i].Owner, diag.Element("vips", i)})
	}
	for i := range c.Certificates {
		visit(ownedObject{"certificate", c.Certificates[i].Name, c.Certificates[i].Owner, diag.Element("certificates", i)})
	}
	for i := range c.Listeners {
		l, path := &c.Listeners[i], diag.Element("listeners", i)
		if !l.Extends() {
			visit(ownedObject{"listener", l.Name, l.Owner, path})
		}
		for k := range l.Routes {
			visit(ownedObject{"route", l.Name + "/" + l.Routes[k].Name, l.Routes[k].Owner, diag.Element(path+".routes", k)})
		}
	}
	for i := range c.Pools {
		visit(ownedObject{"pool", c.Pools[i].Name, c.Pools[i].Owner, diag.Element("pools", i)})
	}
}

// HasOwned reports whether an object has an owner.
func (c Config) HasOwned() (found bool) {
	c.eachOwned(func(o ownedObject) { found = found || o.owner != Platform })
	return found
}

// Conflicts returns why part cannot replace an owner's Part of c, apart from the rules that Validate checks for the
// result of With. The paths are those of part.
func Conflicts(c Config, owner string, part Config) (errs diag.FieldErrors) {
	add := func(path, format string, args ...any) {
		errs.Add(diag.FieldError{Path: path, Message: fmt.Sprintf(format, args...)})
	}
	paths := map[[2]string]string{}
	part.eachOwned(func(o ownedObject) {
		if paths[[2]string{o.kind, o.name}] = o.path; o.owner != Platform && o.owner != owner {
			add(o.path+".owner", "is %s, but the document is applied for %s: apply this %s with --owner %[1]s, or remove the key", o.owner, OwnerName(owner), o.kind)
		}
	})
	for i, o := range part.Owners {
		// Also without such a cluster: one that is added later would inherit the owner's objects and tokens.
		if strings.HasPrefix(o.Name, kubernetesOwner) {
			add(diag.Element("owners", i)+".name", "starts with %s, which is reserved for the Services of Kubernetes clusters: choose another name", diag.Quote(kubernetesOwner))
		}
	}
	if len(c.Owners) == 0 {
		return errs
	}
	listeners, grants, told := part.Index(), objects.IndexesByName(part.withKubernetesGrants()), map[string]bool{}
	c.eachOwned(func(o ownedObject) {
		_, granted := grants[o.owner]
		switch path, taken := paths[[2]string{o.kind, o.name}]; {
		case o.owner == owner:
		case taken:
			add(path+".name", "%s %s belongs to %s, so %s cannot have one of this name: choose another name", o.kind, diag.Quote(o.name), OwnerName(o.owner), OwnerName(owner))
		case owner == Platform && !granted && !told[o.owner]:
			told[o.owner] = true
			if k := c.KubernetesOf(o.owner); k != nil {
				add("kubernetes", "lacks %s, whose Services still have addresses: delete these Services first, or if the cluster is gone, apply an empty document with --owner %s --allow-empty", k.Name, o.owner)
				return
			}
			add("owners", "lacks %s, which still has %s %s: keep its grant, or first remove its objects by applying an empty document with --owner %[1]s --allow-empty", o.owner, o.kind, diag.Quote(o.name))
		}
	})
	if owner != Platform {
		for i := range part.Listeners {
			if l := &part.Listeners[i]; l.Extends() && (c.Grant(owner) == nil || !slices.Contains(c.Grant(owner).Listeners, l.Name)) {
				add(diag.Element("listeners", i)+".name", "the platform shares no listener %s with owner %s: ask it to add one to the grant's listeners, or write vip, port and protocol for a listener of your own", diag.Quote(l.Name), owner)
			}
		}
		return errs
	}
	certificates := c.certificateOwners()
	for i := range c.Listeners {
		l, user := &c.Listeners[i], Platform
		if l.Owner != Platform || listeners.Listener(l.Name) != nil {
			continue
		}
		for k := range l.Routes {
			user = max(user, l.Routes[k].Owner)
		}
		for _, name := range l.certificates() {
			user = max(user, certificates[name])
		}
		if user != Platform {
			add("listeners", "lacks the shared listener %s, which owner %s still uses: the platform can remove it after that owner has left it", diag.Quote(l.Name), user)
		}
	}
	return errs
}

// objectPath splits the path of a field into its object's list and index, those of a route or a certificate in it, and the rest.
var objectPath = regexp.MustCompile(`^(vips|certificates|listeners|pools)\[(\d+)\](?:\.(routes|tls\.certificates)\[(\d+)\])?(.*)$`)

// InPart changes errors of c, which is the result of With, into errors of part. Those of another owner's object name it.
func (c Config) InPart(owner string, part Config, errs diag.FieldErrors) diag.FieldErrors {
	whole, paths := map[string]ownedObject{}, map[[2]string]string{}
	c.eachOwned(func(o ownedObject) { whole[o.path] = o })
	part.eachOwned(func(o ownedObject) { paths[[2]string{o.kind, o.name}] = o.path })
	listeners := objects.IndexesByName(part.Listeners)
	for i, e := range errs {
		m := objectPath.FindStringSubmatch(e.Path)
		if m == nil {
			if owner != Platform && e.Path != "" {
				errs[i] = diag.FieldError{Message: "the platform's " + e.Path + ": " + e.Message}
			}
			continue
		}
		path, rest := m[1]+"["+m[2]+"]", m[5]
		o := whole[path]
		at, extended := listeners[o.name]
		switch child, _ := strconv.Atoi(m[4]); {
		case m[3] == "routes":
			o = whole[path+".routes["+m[4]+"]"]
		case m[3] != "" && extended:
			name := objects.Find(c.Listeners, o.name).certificates()[child]
			if k := slices.Index(part.Listeners[at].certificates(), name); k >= 0 {
				errs[i].Path = diag.Element(diag.Element("listeners", at)+".tls.certificates", k) + rest
				continue
			}
			fallthrough
		case m[3] != "":
			rest = "." + m[3] + rest
		}
		switch {
		case o.owner == owner:
			errs[i].Path = paths[[2]string{o.kind, o.name}] + rest
		case o.kind == "listener" && extended:
			errs[i] = diag.FieldError{Path: diag.Element("listeners", at), Message: strings.TrimPrefix(rest+": "+e.Message, ".")}
		default:
			errs[i] = diag.FieldError{Message: fmt.Sprintf("the change by %s conflicts with %s %s of %s%s: %s",
				OwnerName(owner), o.kind, diag.Quote(o.name), OwnerName(o.owner), strings.Replace(rest, ".", ": ", 1), e.Message)}
		}
	}
	return errs
}

// WithGuardsOf returns a part whose listeners and routes have the logins, limits and WAFs of their namesakes in a configuration.
func (c Config) WithGuardsOf(whole Config) Config {
	index := whole.Index()
	c.Listeners = slices.Clone(c.Listeners)
	for i := range c.Listeners {
		l, from := &c.Listeners[i], index.Listener(c.Listeners[i].Name)
		if from == nil {
			continue
		}
		if !l.Extends() {
			l.WAF = from.WAF
		}
		routes := objects.IndexesByName(from.Routes)
		l.Routes = slices.Clone(l.Routes)
		for k := range l.Routes {
			if at, known := routes[l.Routes[k].Name]; known {
				r, other := &l.Routes[k], &from.Routes[at]
				r.Auth = other.Auth
				r.Limits = other.Limits
				r.WAF = other.WAF
				r.MaxBody = other.MaxBody
			}
		}
	}
	return c
}

// SameButSplitWeights reports whether the routes of two configurations differ in nothing but the weights of their splits.
func SameButSplitWeights(a, b Config) bool {
	unweighted := func(l Listener) Listener {
		l = schema.DeepCopy(l)
		for i := range l.Routes {
			r := &l.Routes[i]
			slices.SortFunc(r.Split, func(a, b Share) int { return strings.Compare(a.Pool, b.Pool) })
			for k := range r.Split {
				r.Split[k].Weight = 0
			}
		}
		return l
	}
	was, is := objects.Unshared(a.Listeners, b.Sharing(a).Listeners)
	return slices.EqualFunc(was, is, func(a, b Listener) bool { return reflect.DeepEqual(unweighted(a), unweighted(b)) })
}
