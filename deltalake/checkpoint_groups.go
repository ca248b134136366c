package deltalake

import (
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// encodedBudget is how many bytes of encoded row groups a Table keeps between two
// Delta checkpoints.
const encodedBudget = 32 << 20

// writtenFiles is what a Table keeps of the files in the last Delta checkpoint that
// it wrote, so that the next one writes only what is new.
type writtenFiles struct {
	at       time.Time // not later than the checkpoint
	groups   map[*fileBlock]encodedBlock
	size     int                         // bytes of groups
	sidecars map[*fileBlock]blockSidecar // by the first of their blocks
}

// encodedBlock is the row group that a block of a pack became.
type encodedBlock struct {
	group *parquet.EncodedGroup
	lost  int // rows of the block that are not in it
}

// blockSidecar is a sidecar that holds the files of some blocks and nothing else.
type blockSidecar struct {
	sidecar
	blocks []*fileBlock
	lost   []int // rows of each block that are not in it
}

// files writes the live files of a snapshot of the table, a row group for each
// block of its pack. Blocks that have not changed since the last Delta checkpoint
// of the table are not encoded again, and sidecars full of them are not written
// again: what a checkpoint costs is what is new.
func (w *checkpointWriter) files(set *fileSet) error {
	p, hidden := set.base, set.hidden()
	lost := make([]int, len(p.blocks))
	for i, b := range p.blocks {
		for row := p.starts[i]; row < p.starts[i]+uint32(b.n); row++ {
			if p.isGone(row) || hidden[row] {
				lost[i]++
			}
		}
	}
	known := w.t.takeWritten()
	w.written = writtenFiles{at: w.t.opts.Now(), groups: map[*fileBlock]encodedBlock{}, sidecars: map[*fileBlock]blockSidecar{}}
	if w.written.at.Sub(known.at) > w.s.LogRetention()-sidecarGrace {
		known.sidecars = nil // log cleanup may take them with the checkpoint that names them
	}
	lo := 0
	for hi := w.sidecarEnd(p, lo); hi < len(p.blocks); hi = w.sidecarEnd(p, lo) {
		if err := w.blocks(p, lo, hi, hidden, lost[lo:hi], known.sidecars[p.blocks[lo]]); err != nil {
			return err
		}
		lo = hi
	}
	for i := lo; i < len(p.blocks); i++ {
		if err := w.block(p, i, hidden, lost[i], known.groups[p.blocks[i]]); err != nil {
			return err
		}
	}
	for _, a := range set.overlay() {
		if err := w.add(a); err != nil {
			return err
		}
	}
	return nil
}

// sidecarEnd returns the block behind those that share a file with block lo. It goes
// by rows that were ever there, so that a removal leaves the other sidecars alone.
func (w *checkpointWriter) sidecarEnd(p *filePack, lo int) int {
	rows := 0
	for i := lo; i < len(p.blocks) && w.perFile > 0; i++ {
		if rows += p.blocks[i].n; rows > w.perFile && i > lo {
			return i
		}
	}
	return len(p.blocks)
}

// blocks puts the files of blocks into a sidecar of their own, which is old where
// that holds just these.
func (w *checkpointWriter) blocks(p *filePack, lo, hi int, hidden map[uint32]bool, lost []int, old blockSidecar) error {
	blocks, first := p.blocks[lo:hi], len(w.sidecars)
	if slices.Equal(old.blocks, blocks) && slices.Equal(old.lost, lost) && w.stands(old.sidecar) {
		live := int64(0)
		for i, b := range blocks {
			live += int64(b.n - lost[i])
		}
		w.adds, w.actions, w.bytes = w.adds+live, w.actions+live, w.bytes+old.SizeInBytes
		w.sidecars = append(w.sidecars, old.sidecar)
		w.written.sidecars[blocks[0]] = old
		return nil
	}
	if err := w.some(p, lo, hi, hidden); err != nil || w.rows == nil {
		return err
	}
	if err := w.endSidecar(); err != nil {
		return err
	}
	if len(w.sidecars) == first+1 {
		w.written.sidecars[blocks[0]] = blockSidecar{w.sidecars[first], slices.Clone(blocks), lost}
	}
	return nil
}

// stands tells whether a sidecar is still there as it was written.
func (w *checkpointWriter) stands(sc sidecar) bool {
	info, err := w.t.store.Stat(w.ctx, sidecarDir+sc.Path)
	return err == nil && info.Size == sc.SizeInBytes
}

// block writes the files of one block to the open file, as the row group e where
// that holds just these.
func (w *checkpointWriter) block(p *filePack, i int, hidden map[uint32]bool, lost int, e encodedBlock) error {
	b := p.blocks[i]
	live := b.n - lost
	if w.perFile > 0 && b.n > w.perFile {
		return w.some(p, i, i+1, hidden)
	}
	if err := w.room(); err != nil {
		return err
	}
	if e.group == nil || e.lost != lost || e.group.Leaves != len(w.rows.pq.Schema.Leaves) {
		if live < checkpointBatchRows { // not worth a row group
			return w.some(p, i, i+1, hidden)
		}
		var err error
		if e, err = w.encode(p, i, hidden, lost); err != nil {
			return err
		}
	} else if err := w.rows.repeat(e.group, int64(live)); err != nil {
		return err
	} else {
		w.adds += int64(live)
	}
	if e.group != nil && w.written.size+len(e.group.Data) <= encodedBudget {
		w.written.groups[b] = e
		w.written.size += len(e.group.Data)
	}
	return nil
}

// some writes the files of the blocks from lo to hi one by one.
func (w *checkpointWriter) some(p *filePack, lo, hi int, hidden map[uint32]bool) error {
	var err error
	p.each(lo, hi, true, hidden, func(a *AddFile) bool {
		err = w.add(a)
		return err == nil
	})
	return err
}

func (w *checkpointWriter) encode(p *filePack, block int, hidden map[uint32]bool, lost int) (e encodedBlock, err error) {
	if err := w.rows.flush(); err != nil {
		return e, err
	}
	e.lost = lost
	e.group, err = w.rows.pq.Capture(func() error {
		if err := w.some(p, block, block+1, hidden); err != nil {
			return err
		}
		return w.rows.flush()
	})
	return e, err
}

// repeat writes a row group of n actions that was written before.
func (r *checkpointRows) repeat(g *parquet.EncodedGroup, n int64) error {
	if err := r.flush(); err != nil {
		return err
	}
	r.n += n
	return r.pq.Repeat(g)
}

// takeWritten returns what is kept of the last Delta checkpoint; nobody else has it
// until the next one is kept.
func (t *Table) takeWritten() writtenFiles {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.mu.written
	t.mu.written = writtenFiles{}
	return known
}

func (t *Table) keepWritten(f writtenFiles) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.written = f
}
