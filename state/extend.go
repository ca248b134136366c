package state

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// Extend brings a store that was restored, and not written to since, on to a later checkpoint of
// the same subtasks: it links those of files that it lacks, from dirs where FindLocal finds them. ok is false, and nothing has changed,
// where that takes more, for files were merged in between.
func (s *Store) Extend(ctx context.Context, files []dataflow.FileRef, dirs ...string) (ok bool, err error) {
	s.mu.Lock()
	have, want := slices.Clone(s.chain), clip(files, s.groups)
	s.mu.Unlock()
	var more []dataflow.FileRef
	for _, f := range want { // only files with groups in common have an order
		meets := func(o dataflow.FileRef) bool { return o.Groups.Intersect(f.Groups).Len() > 0 }
		i := slices.IndexFunc(have, meets)
		switch {
		case i < 0:
			more = append(more, f)
		case !sameFile(have[i], f) || have[i].Object != f.Object || have[i].Offset != f.Offset:
			return false, nil
		default:
			have = slices.Delete(have, i, i+1)
		}
	}
	if len(have) > 0 {
		return false, nil
	}
	return true, s.Restore(ctx, FindLocal(s.opts.FS, more, dirs...))
}

// Hold lets the store only add to its files, or ends that: others that are restored from them meanwhile
// can be extended. It is at ease then, and compacts nothing. A chain that grows far too long is shortened all the same. Any goroutine.
func (s *Store) Hold(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !on {
		s.holdsTo = 0
	} else if s.holdsTo == 0 {
		s.holdsTo = len(s.chain) + 2*s.opts.MergeFiles
	}
	if s.held() {
		s.beginEase()
	}
}

// Held reports whether another store is about to take over. Any goroutine.
func (s *Store) Held() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held()
}

// held reports whether the chain is to stay as it is. s.mu is held.
func (s *Store) held() bool { return len(s.chain) < s.holdsTo }

// Warm does what the first rows would wait for: it has the kernel read its files, and fills the block cache, whose memory a new
// process has to be given page by page. What fails here fails for them, too.
func (s *Store) Warm(ctx context.Context) {
	s.prefetch(ctx, freeMemory())
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return
	}
	defer it.Close()
	p, inTime := pace{s: s}, s.inTime(warmFor)
	for n, ok := 0, it.First(); ok; n, ok = n+1, it.Next() {
		if n&1023 == 0 {
			p.step()
			if ctx.Err() != nil || !inTime() || s.opts.Shared.cacheFull() {
				break
			}
		}
	}
}

// Touch brings the index and the filter of every file into the block cache, of which the first row would else read
// megabytes. The store that still has the rows drives them out within seconds, so it is called just before they come.
func (s *Store) Touch(ctx context.Context) {
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return
	}
	defer it.Close()
	p, inTime := pace{s: s}, s.inTime(warmFor)
	var read uint64
	for g := s.Groups(); g.From < g.To && ctx.Err() == nil && inTime(); g.From++ {
		it.SeekPrefixGE(groupKey(g.From))
		it.SeekGE(groupKey(g.From))
		did := it.Stats().InternalStats
		if did.BlockBytes-did.BlockBytesInCache > read+touchBytes {
			read = did.BlockBytes - did.BlockBytesInCache
			p.step()
		}
	}
}

// touchBytes are read between two rests. To find all in the cache takes none: changes pile up meanwhile.
const touchBytes = 256 << 10

// Placed tells where files lie in the checkpoint store that were restored from this disk before
// they had an object. Any goroutine.
func (s *Store) Placed(files []dataflow.FileRef) {
	placed := map[string]dataflow.FileRef{}
	for _, f := range files {
		placed[fileName(f)] = f
	}
	s.mu.Lock()
	lacking := slices.DeleteFunc(slices.Clone(s.chain), func(f dataflow.FileRef) bool { return f.Object != "" })
	s.mu.Unlock()
	for _, f := range lacking {
		p := placed[fileName(f)]
		if p.Object != "" {
			s.Uploaded(s.pathOf(f), p.Object, p.Offset)
		}
	}
}
