package gossip

import (
	"bytes"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirstream/weir/internal/clock"
)

const (
	keyUse             = "gossip"
	keyRefreshInterval = time.Second
)

// followSecrets keeps a key for each accepted cluster secret in the keyring, until the Gossip is closed.
func (g *Gossip) followSecrets(ring *memberlist.Keyring) {
	for {
		select {
		case <-clock.After(clock.Wall(), clock.InStep(clock.Wall(), keyRefreshInterval)):
			setKeys(ring, g.opts.Keys.DeriveAll(keyUse))
		case <-g.done:
			return
		}
	}
}

// setKeys makes a keyring encrypt with the first of some keys, and decrypt with these alone. memberlist's calls fail
// only for a key of the wrong size, a missing key and the removal of the first.
func setKeys(ring *memberlist.Keyring, keys [][]byte) {
	if slices.EqualFunc(ring.GetKeys(), keys, bytes.Equal) {
		return
	}
	for _, key := range slices.Backward(keys) {
		_ = ring.AddKey(key)
		_ = ring.UseKey(key) // moves it to the front
	}
	// From the end, because removing any other key rewrites the slice that memberlist reads without a lock.
	for _, key := range slices.Backward(ring.GetKeys()) {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }) {
			_ = ring.RemoveKey(key)
		}
	}
}
