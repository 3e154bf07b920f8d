package proxy

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/step"
)

// The kernel sends long files and responses by itself, which must not get them past the limit. A slow machine can only
// make them take longer.
func TestLongBodiesKeepToTheirBandwidth(t *testing.T) {
	const rate = 400_000
	ofFiles, contents := filesOf(t, 6)
	want := contents[5]
	least := time.Duration(len(want)-rate) * time.Second / rate
	config := oneListener(HTTP, one(plain2(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(want)))
		_, _ = w.Write(want)
	}, nil)))
	config.Listeners[0].Steps, config.Listeners[0].Routes = []step.Step{&step.Bandwidth{Rate: rate}}, ofFiles.Listeners[0].Routes
	startOnEngines(t, func(t *testing.T, run func(*testing.T, Config) *Proxy) {
		p := run(t, withHTTP3(t, config))
		var all sync.WaitGroup
		for _, c := range clients(t, p) {
			for _, path := range slices.Repeat([]string{"/f/5", "/server"}, 2) {
				all.Go(func() {
					began := time.Now()
					res, err := c.Get(fmt.Sprint("http://", listening(p), path))
					if err != nil {
						t.Error(err)
						return
					}
					defer res.Body.Close()
					got, err := io.ReadAll(res.Body)
					if took := time.Since(began); err != nil || !bytes.Equal(got, want) || res.ContentLength != int64(len(want)) || took < least/2 {
						t.Errorf("%s %s: %d of %d bytes came in %s (%v), want about %s", res.Proto, path, len(got), res.ContentLength, took, err, least)
					}
				})
			}
		}
		all.Wait()
	})
}
