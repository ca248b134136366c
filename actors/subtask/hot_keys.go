package subtask

import "github.com/weirstream/weir/stream/spi"

// One key may have most rows of a subtask, which then works while others rest. Every so manieth row is
// looked at, and the keys that come most are kept with their counts, by hash: the space-saving
// sketch of Metwally, Agrawal and El Abbadi. Only a key that is hot has a name made of it.

const (
	hotSampleStep   = 61      // rows from one that is looked at to the next: a prime, for keys may come in turn
	hotMinSamples   = 256     // looked at before anything is said
	hotDecaySamples = 1 << 12 // rows looked at after which all counts are halved, so that old ones fade
	hotShare        = 0.5     // of its rows, from which on a subtask has a hot key
	hotNameBytes    = 4 << 10 // bytes of a name that are kept
)

// A hotKey is one that may be.
type hotKey struct {
	hash         uint32
	count        int64 // rows seen, or of others before it had their place
	overestimate int64 // the latter
	name         string
}

// hotKeys belongs to the head of a keyed chain.
type hotKeys struct {
	next    int // row of the next batch that is looked at
	samples int64
	keys    [8]hotKey
}

// sample looks at some rows of a batch that a router sent.
func (k *hotKeys) sample(b spi.Batch, keyer spi.Keyer) {
	hashes := b.Head().Hashes
	if keyer == nil || len(hashes) != b.Len() {
		return
	}
	for ; k.next < len(hashes); k.next += hotSampleStep {
		key := k.count(hashes[k.next])
		if key.name == "" && k.samples >= hotMinSamples && k.share(key) >= hotShare/2 {
			name := keyer.Key(b, k.next)
			key.name = name[:min(len(name), hotNameBytes)]
		}
	}
	k.next -= len(hashes)
}

func (k *hotKeys) count(hash uint32) *hotKey {
	k.samples++
	if k.samples >= hotDecaySamples {
		k.samples /= 2
		for i := range k.keys {
			k.keys[i].count, k.keys[i].overestimate = k.keys[i].count/2, k.keys[i].overestimate/2
		}
	}
	least := &k.keys[0]
	for i := range k.keys {
		key := &k.keys[i]
		if key.hash == hash && key.count > 0 {
			key.count++
			return key
		}
		if key.count < least.count {
			least = key
		}
	}
	*least = hotKey{hash: hash, count: least.count + 1, overestimate: least.count}
	return least
}

// share returns the part of all rows that a key has at least.
func (k *hotKeys) share(key *hotKey) float64 {
	return float64(key.count-key.overestimate) / float64(k.samples)
}

// hottest returns the key that has hotShare of the rows, and its share; 0 without one.
func (k *hotKeys) hottest() (name string, share float64) {
	for i := range k.keys {
		key := &k.keys[i]
		if key.name != "" && k.samples >= hotMinSamples && k.share(key) >= max(hotShare, share) {
			name, share = key.name, k.share(key)
		}
	}
	return name, share
}
