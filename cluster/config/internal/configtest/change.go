package configtest

import (
	"fmt"
	"reflect"
	"slices"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Exchanged returns a configuration in which one object has the settings of another one.
func Exchanged(rt *rapid.T, c, other config.Config) config.Config {
	if len(c.Pools) > 0 && len(other.Pools) > 0 {
		i := rapid.IntRange(0, len(c.Pools)-1).Draw(rt, "pool")
		pool := rapid.SampledFrom(other.Pools).Draw(rt, "settings")
		pool.Name = c.Pools[i].Name
		c.Pools = With(c.Pools, i, pool)
	}
	if len(c.Listeners) > 0 && len(other.Listeners) > 0 && rapid.Bool().Draw(rt, "listener as well") {
		i := rapid.IntRange(0, len(c.Listeners)-1).Draw(rt, "listener")
		l := rapid.SampledFrom(other.Listeners).Draw(rt, "settings")
		l.Name, l.VIP = c.Listeners[i].Name, c.Listeners[i].VIP
		c.Listeners = With(c.Listeners, i, l)
	}
	return c
}

// Rearranged returns a configuration in which one list has lost an object, has got one, or has another order.
func Rearranged(rt *rapid.T, c, other config.Config) config.Config {
	switch rapid.IntRange(0, 2).Draw(rt, "list") {
	case 0:
		c.Certificates = rearrangedList(rt, c.Certificates, other.Certificates)
	case 1:
		c.Listeners = rearrangedList(rt, c.Listeners, other.Listeners)
	default:
		c.Pools = rearrangedList(rt, c.Pools, other.Pools)
	}
	return c
}

// Reframed returns a configuration with other VIPs, neighbors or settings.
func Reframed(rt *rapid.T, c, other config.Config) config.Config {
	switch rapid.IntRange(0, 3).Draw(rt, "part") {
	case 0:
		c.VIPs = rearrangedList(rt, c.VIPs, other.VIPs)
	case 1:
		c.Neighbors = rearrangedList(rt, c.Neighbors, other.Neighbors)
	case 2:
		c.Nodes = rearrangedList(rt, c.Nodes, other.Nodes)
	default:
		other.VIPs, other.Neighbors = c.VIPs, c.Neighbors
		other.Certificates, other.Listeners, other.Pools = c.Certificates, c.Listeners, c.Pools
		c = other
	}
	return c
}

func rearrangedList[T any](rt *rapid.T, list, other []T) []T {
	if len(list) == 0 {
		return other
	}
	list = rapid.Permutation(list).Draw(rt, "order")[rapid.IntRange(0, 1).Draw(rt, "removed"):]
	if all := slices.Concat(other, list); len(all) > 0 && rapid.Bool().Draw(rt, "one more") {
		list = append(list, rapid.SampledFrom(all).Draw(rt, "added"))
	}
	return list
}

// Large generates configurations whose first pool and first listener have many children.
func Large(rt *rapid.T) config.Config {
	var c config.Config
	if rapid.IntRange(0, 3).Draw(rt, "other objects") == 3 { // They take most of the time.
		c = Generator().Draw(rt, "config")
	}
	pool := config.Pool{Name: "large", HealthCheck: &config.HealthCheck{HTTP: "/"}}
	l := config.Listener{Name: "large", VIP: "large", Port: 80, Protocol: config.ProtocolHTTP}
	for i := range objects.ManyChildren + rapid.IntRange(0, 2).Draw(rt, "more") {
		name := fmt.Sprint("child", i)
		pool.Servers = append(pool.Servers, config.Server{Name: name, Address: config.Endpoint(fmt.Sprintf("10.77.0.%d:80", i+1)), CheckPort: uint16(i % 50)})
		l.Routes = append(l.Routes, config.Route{Name: name, Path: "/" + name, Pool: "large"})
	}
	vip := Must(config.Parse("f", []byte("vips: [{name: large, addresses: [198.18.77.1]}]")))
	c.VIPs, c.Pools, c.Listeners = append(c.VIPs, vip.VIPs...), slices.Insert(c.Pools, 0, pool), slices.Insert(c.Listeners, 0, l)
	c, err := config.Parse("f", c.Excerpt())
	if err != nil {
		rt.Skip(err) // The generated objects do not allow one more VIP.
	}
	return c
}

// Revised returns a configuration in which a large object has changed a little. It may be invalid.
func Revised(rt *rapid.T, c config.Config) config.Config {
	l, p := c.Listeners[0], c.Pools[0]
	routes := []config.Route{{Name: "new", Path: "/new", Pool: "large"}, {Name: "idle"}}
	servers := []config.Server{{Name: "new", Address: "10.78.0.1:80", Weight: new(2)}, {Name: "twin", Address: "10.77.0.9:80", Weight: new(1)}}
	for _, other := range c.Listeners[1:] {
		routes = append(routes, other.Routes...)
	}
	for _, other := range c.Pools[1:] {
		servers = append(servers, other.Servers...)
	}
	for range rapid.IntRange(1, 2).Draw(rt, "changes") {
		switch rapid.IntRange(0, 8).Draw(rt, "change") {
		case 0, 1, 2:
			l.Routes = revisedList(rt, l.Routes, routes)
		case 3, 4, 5:
			p.Servers = revisedList(rt, p.Servers, servers)
		case 6:
			l.Port++
		case 7:
			p.MaxRequests++
		default:
			p.HealthCheck = nil
		}
	}
	c.Listeners, c.Pools = With(c.Listeners, 0, l), With(c.Pools, 0, p)
	return c
}

func revisedList[T any](rt *rapid.T, list, others []T) []T {
	place := rapid.IntRange(0, len(list)-1)
	i, k, other := place.Draw(rt, "place"), place.Draw(rt, "another place"), rapid.SampledFrom(others).Draw(rt, "child")
	switch rapid.IntRange(0, 4).Draw(rt, "how") {
	case 0:
		return slices.Concat(list[:i], []T{other}, list[i:])
	case 1:
		reflect.ValueOf(&other).Elem().FieldByName("Name").SetString(objects.Name(&list[i]))
		return With(list, i, other)
	case 2:
		return With(With(list, i, list[k]), k, list[i])
	case 3:
		return slices.Concat(list[:i], list[i+1:])
	}
	return With(list, i, list[k])
}
