package proxy

import (
	"bytes"
	"crypto/rand"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/quic-go/quic-go/http3"
)

func TestHTTP3CarriesBodiesOfAnySize(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		_, _ = w.Write(b)
	})
	config.Listeners[0].HTTP3 = true
	p := start(t, config)
	transport := &http3.Transport{TLSClientConfig: trusting(config)}
	defer transport.Close()
	client := &http.Client{Transport: transport, Timeout: bulkPatience}
	var all sync.WaitGroup
	for _, size := range []int{0, 1, 1000, 16 << 10, 100_000, 3 << 20} {
		sent := make([]byte, size)
		_, _ = rand.Read(sent)
		for _, body := range []io.Reader{bytes.NewReader(sent), io.MultiReader(bytes.NewReader(sent))} { // with and without a length
			all.Go(func() {
				res, err := client.Post("https://"+listening(p)+"/", "", body)
				if err != nil {
					t.Errorf("%d bytes: %v", size, err)
					return
				}
				defer res.Body.Close()
				if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, sent) || res.Proto != "HTTP/3.0" {
					t.Errorf("%s: got %d of %d bytes back: %v", res.Proto, len(got), size, err)
				}
			})
		}
	}
	all.Wait()
}
