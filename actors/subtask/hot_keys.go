package subtask

import "github.com/weirstream/weir/stream/spi"

// This file detects data skew: a single key that has most of a subtask's rows, so that this subtask is busy while the
// others are idle. The result only appears in statistics, and never affects processing.
//
// Every 61st row is sampled, and the most frequent key hashes are counted with the Space-Saving sketch of Metwally,
// Agrawal and El Abbadi. The sketch has 8 counters. An unknown key replaces the key with the lowest count, and
// inherits that count as its possible overestimate. A key's share is computed without the overestimate, so it is a
// lower bound for the sampled rows. A key is converted to text only when it is close to being hot.

const (
	hotSampleStep   = 61      // rows between two samples; a prime, because keys may repeat periodically
	hotMinSamples   = 256     // no key is reported with fewer samples
	hotDecaySamples = 1 << 12 // at this many samples all counts are halved, so that old keys fade
	hotShare        = 0.5     // the share of the rows from which a key is hot
	hotNameBytes    = 4 << 10 // the text of a key is cut to this size
)

// A hotKey is one counter of the sketch.
type hotKey struct {
	hash         uint32
	count        int64  // samples of this key, plus overestimate
	overestimate int64  // the count that it inherited from the key that it replaced
	name         string // the key as text; "" until it is needed
}

// hotKeys is the sketch for the first operator of a keyed chain.
type hotKeys struct {
	next    int // index of the next row to sample, in the next batch
	samples int64
	keys    [8]hotKey
}

// sample counts some rows of a batch. It ignores batches that did not come through a hash exchange.
func (k *hotKeys) sample(b spi.Batch, keyer spi.Keyer) {
	hashes := b.Head().Hashes
	if keyer == nil || len(hashes) != b.Len() {
		return
	}
	for ; k.next < len(hashes); k.next += hotSampleStep {
		key := k.count(hashes[k.next])
		// The text can be made only while a row of the key is at hand, so it is made early, at half the threshold.
		if key.name == "" && k.samples >= hotMinSamples && k.share(key) >= hotShare/2 {
			name := keyer.Key(b, k.next)
			key.name = name[:min(len(name), hotNameBytes)]
		}
	}
	k.next -= len(hashes)
}

// count adds one sample, and returns the counter of its key.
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

// share returns a lower bound for the key's share of the samples.
func (k *hotKeys) share(key *hotKey) float64 {
	return float64(key.count-key.overestimate) / float64(k.samples)
}

// hottest returns the key that has at least hotShare of the rows, and its share. Without such a key, the share is 0.
func (k *hotKeys) hottest() (name string, share float64) {
	for i := range k.keys {
		key := &k.keys[i]
		if key.name != "" && k.samples >= hotMinSamples && k.share(key) >= max(hotShare, share) {
			name, share = key.name, k.share(key)
		}
	}
	return name, share
}
