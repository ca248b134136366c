package gossip

import (
	"bytes"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirstream/weir/internal/clock"
)

// This file keeps the encryption keys of gossip in step with the cluster secrets, so that a secret can be rotated
// without a restart. The keyring has one derived key for each accepted secret, and no others. The key of the first
// secret encrypts, and all of them decrypt, so members that are one step apart in a rotation still understand each
// other.

const (
	keyUse             = "gossip" // the purpose for which keys are derived: see cluster.Keys.Derive
	keyRefreshInterval = time.Second
)

// followSecrets updates the keyring periodically, until the Gossip is closed.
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

// setKeys makes the keyring hold exactly these keys, with the first as the one that encrypts. It ignores memberlist's
// errors, which only occur for a key of the wrong size, a missing key and the removal of the first key.
func setKeys(ring *memberlist.Keyring, keys [][]byte) {
	if slices.EqualFunc(ring.GetKeys(), keys, bytes.Equal) {
		return
	}
	// In reverse, so that the keys end up in their given order, with the obsolete ones behind them.
	for _, key := range slices.Backward(keys) {
		_ = ring.AddKey(key)
		_ = ring.UseKey(key) // moves it to the front
	}
	// Remove from the end, because removing any other key rewrites the slice that memberlist reads without a lock.
	for _, key := range slices.Backward(ring.GetKeys()) {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }) {
			_ = ring.RemoveKey(key)
		}
	}
}
