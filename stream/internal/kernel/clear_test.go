package kernel

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Keys that come and go in waves larger than what is removed at a time do what
// plain maps do, through all that befalls an operator.
func TestWavesAgainstModel(t *testing.T) {
	key := func(i int) string { return fmt.Sprint("key-", i) }
	for seed := range testenv.Seeds(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ref, ops := newModel[string](), plainOps
			mk, states := newTestRunner[string](func() *deepActor[string] { return &deepActor[string]{Param: 42} })
			if seed%2 == 1 {
				ref.handles, mk, states = newHandleModel[string](), newHandleRunner, handleStates()
				ops = []string{"add", "set", "vset", "mput", "mput", "mdel", "mall", "lapp", "lall"}
			}
			s := &suite[event[string]]{
				t: t, rnd: rand.New(rand.NewPCG(seed, 12)), make: mk, state: states, model: ref,
				step: []int64{1000, 90_000_000}[seed/2%2],
			}
			keys := []int{300, 2500}[seed/4%2]
			s.gen = waves(s, keys, key, actorGen(s, keys, key, ops))
			s.restore(map[string][]byte{}, 1)
			for s.total < 9000 {
				s.turn()
			}
		})
	}
}

// waves makes every other run of events clear all keys, one after the other.
func waves[K comparable](s *suite[event[K]], keys int, key func(int) K, gen func() (event[K], uint32, int64)) func() (event[K], uint32, int64) {
	hash, err := hasherOf[K]()
	if err != nil {
		s.t.Fatal(err)
	}
	n := 0
	return func() (event[K], uint32, int64) {
		e, h, at := gen()
		if n++; n/(keys+keys/4)%2 == 1 {
			e.Key, e.Op = key(n%keys), "clear"
			h = hash(e.Key)
		}
		return e, h, at
	}
}

// What an epoch leaves behind of cleared keys costs its end nothing by key: they go
// a slice at a time, or with the whole table at the next epoch if none is left.
func TestClearedKeysLeaveInSlices(t *testing.T) {
	const keys = 20_000
	open := func() (*epochs, *table) {
		e := openClearing(t)
		e.feed(keys, 1, 0)
		e.cut(nil)
		return e, &e.r.(*actors).table
	}

	e, tab := open()
	full, _ := e.r.Memory()
	e.feed(keys/2, 0, 0)
	e.cut(errors.New("disk full"))
	e.cut(nil)
	if n := tab.live(); n != keys {
		t.Fatalf("the end of the epoch removed %d of %d entries", keys-n, keys)
	}
	for was := keys; tab.live() > keys/2+1; was = tab.live() {
		e.feed(1, 1, 0) // this key is back
		if n := was - tab.live(); n <= 0 || n > reapSlice {
			t.Fatalf("a row removed %d entries, want 1 to %d", n, reapSlice)
		}
	}
	if total, _ := e.r.Memory(); total > full*6/10 {
		t.Fatalf("%d of %d bytes are held for half of the keys", total, full)
	}

	e, tab = open()
	e.feed(keys/2, 0, 0)
	e.cut(nil)
	if freed := e.r.Evict(full / 4); freed < full/4 || tab.live() > keys*3/4+1 || tab.alive != keys/2 {
		t.Fatalf("evicted %d of %d bytes; %d entries are left, %d of them of living keys", freed, full, tab.live(), tab.alive)
	}

	e, tab = open()
	e.feed(keys, 0, 0)
	e.cut(nil)
	if f, err := e.r.Freeze(); f != nil || err != nil {
		t.Fatal("there is something to write", err)
	}
	if total, _ := e.r.Memory(); total != 0 || len(tab.chunks) != 0 {
		t.Fatalf("%d bytes and %d chunks are held for no key", total, len(tab.chunks))
	}
	e.feed(keys, 1, 0)
	if tab.alive != keys {
		t.Fatalf("%d keys are there, want %d", tab.alive, keys)
	}
}

// The writer reads the heads of frozen entries off the turn. One that came back after it was cleared
// is left as it is until the freeze has ended.
func TestRevivedKeysAreLeftToTheWriter(t *testing.T) {
	const keys = 4 * reapSlice
	e := openClearing(t)
	tab := &e.r.(*actors).table
	e.feed(keys, 1, 0)
	e.cut(nil)
	e.feed(keys-1, 0, 0)
	e.cut(nil)
	for id := uint32(1); id <= tab.n; id++ {
		tab.touch(tab.at(id), id)
		tab.revive(tab.head(id))
	}
	listed := func() (n int) {
		for id := uint32(1); id <= tab.n; id++ {
			if tab.head(id).flags&flagTomb != 0 {
				n++
			}
		}
		return n
	}
	tab.freeze(false)
	before := listed()
	if tab.bury(keys); before == 0 || listed() != before {
		t.Fatalf("of %d frozen entries that were listed as cleared, %d are still", before, listed())
	}
	tab.thaw(nil)
	if tab.bury(keys); listed() != 0 || tab.live() != keys {
		t.Errorf("%d of %d entries are listed after the freeze, want none of %d", listed(), tab.live(), keys)
	}
}
