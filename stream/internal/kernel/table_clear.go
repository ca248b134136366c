package kernel

import "unsafe"

// cleared lists the entries of a table that were killed. They stay, absent, until
// the store has their tombstone, and are then removed in slices, so that an epoch
// in which many keys ended does not hold the actor: until then they are as good
// as gone.
type cleared struct {
	dead   []uint32   // to be looked at by reap; the newest is last
	graves [][]uint32 // as dead, from epochs that are stored: at hand when dead is empty
	tombs  []uint32   // their tombstones belong to the next freeze
	killed int        // since the last reap
}

// kill makes a touched entry absent.
func (t *table) kill(p unsafe.Pointer, id uint32) {
	h := (*head)(p)
	if h.flags&flagAbsent != 0 {
		return
	}
	t.lay.zero(t.stateOf(p))
	h.flags |= flagAbsent
	t.alive--
	if t.lay.timed {
		t.dropTimers(p)
	}
	t.killed++
	if h.flags&flagTomb == 0 {
		h.flags |= flagTomb
		t.dead = append(t.dead, id)
	}
}

// reapSlice is how many cleared entries a call of reap looks at beyond what it must
// to keep pace: some 50 µs.
const reapSlice = 256

// reap removes cleared entries: all that died since the last call and were never
// stored, and a slice of the others. It is called when nobody holds ids.
func (t *table) reap() {
	if len(t.dead)+len(t.graves) > 0 {
		// Each is looked at twice: when it has died, and when that is stored.
		t.bury(2*t.killed + reapSlice)
	}
	t.killed = 0
}

// bury looks at up to n cleared entries and returns how many it removed.
func (t *table) bury(n int) (removed int) {
	for ; n > 0; n-- {
		if len(t.dead) == 0 {
			last := len(t.graves) - 1
			if last < 0 {
				break
			}
			t.dead, t.graves[last] = t.graves[last], nil
			t.graves = t.graves[:last]
		}
		id := t.dead[len(t.dead)-1]
		t.dead = t.dead[:len(t.dead)-1]
		h := t.head(id)
		switch {
		case t.frozen != nil && h.gen == t.frozen.gen: // the writer reads its head
			t.frozen.tombs = append(t.frozen.tombs, id)
		case h.flags&flagAbsent == 0:
			h.flags &^= flagTomb // it was revived after its death
		case h.gen == t.gen && h.flags&flagStored != 0:
			t.tombs = append(t.tombs, id)
		default:
			if h.gen == t.gen {
				t.dirty[h.pos].id = 0
				t.ndirty--
			}
			t.remove(id)
			removed++
		}
	}
	return removed
}

// renew gives back the memory of a table in which no key is alive. It is called
// when a freeze has found nothing to write, and reports whether ids have become
// void.
func (t *table) renew() bool {
	if t.alive > 0 || t.n == 0 {
		return false
	}
	t.n, t.free, t.hand = 0, nil, 0
	t.chunks, t.extra = nil, nil
	t.arena, t.keys = keyArena{}, nil
	t.cleared = cleared{}
	t.index.init()
	if t.lay.linked {
		t.heads.init()
		t.whole.init()
	}
	return true
}
