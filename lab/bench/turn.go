package bench

import (
	"context"
	"fmt"
	"time"
)

// warmUp is how long a proxy gets load before the measurement. In this time it opens
// connections and uses its memory for the first time.
const warmUp = time.Second

// turn starts a proxy, measures it under load, and ends it.
func (b *box) turn(ctx context.Context, c benchCase, p proxy) (Sample, error) {
	if c.pools > 0 {
		return b.sizedTurn(ctx, c, p)
	}
	running, err := b.ready(ctx, c, p)
	if err != nil {
		return Sample{}, err
	}
	defer running.End()
	_, ours := c.placement()
	if c.idle > 0 {
		return b.hold(ctx, c, running)
	}
	if _, err := c.load.run(ctx, b, ours, warmUp); err != nil {
		return Sample{}, fmt.Errorf("warm up: %w", err)
	}
	before, err := running.cpu()
	if err != nil {
		return Sample{}, err
	}
	s, err := c.load.run(ctx, b, ours, b.o.Duration)
	if err != nil {
		return s, err
	}
	after, err := running.cpu()
	if err != nil {
		return s, err
	}
	s.CPU = after - before
	return s, nil
}

// placement returns the cores of the proxy and those of the load.
func (c benchCase) placement() (proxy, load string) {
	if c.cores == 1 {
		return "0", "1"
	}
	return "0,1", "0,1"
}

// ready starts a proxy, and waits until it listens on all ports.
func (b *box) ready(ctx context.Context, c benchCase, p proxy) (*Process, error) {
	cores, _ := c.placement()
	running, err := p.start(ctx, b, c, cores)
	if err != nil {
		return nil, fmt.Errorf("start: %w", err)
	}
	for _, port := range []int{httpPort, httpsPort, grpcPort, tcpPort, tcpsPort} {
		if err := running.Listening(ctx, fmt.Sprintf("%s:%d", b.vip, port)); err != nil {
			running.End()
			return nil, err
		}
	}
	return running, nil
}
