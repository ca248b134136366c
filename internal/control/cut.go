package control

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// Kept stands for the first files of a subtask's part in the checkpoint that a head start holds. A
// part names hundreds, and rows wait while it passes five processes.
type Kept struct {
	Files int    `json:"files"`
	Sum   uint64 `json:"sum"` // of all that a manifest says of them
}

func keptOf(files []dataflow.FileRef) Kept {
	sum := fnv.New64a()
	for _, f := range files {
		fmt.Fprintf(sum, "%q %d %d %d %d %d %d %d %d %x %x\n", f.Object, f.Offset, f.Length, f.CRC32C, f.Epoch, f.Seq, f.Level, f.Groups.From, f.Groups.To, f.Smallest, f.Largest)
	}
	return Kept{len(files), sum.Sum64()}
}

// Since returns c without the files that a checkpoint had already, if they were only added to.
func (c Cut) Since(e dataflow.Epoch) Cut {
	n := 0
	for n < len(c.Part.Files) && c.Part.Files[n].Epoch <= e && c.Part.Files[n].Object != "" {
		n++
	}
	if n > 0 {
		c.Kept, c.Part.Files = keptOf(c.Part.Files[:n]), c.Part.Files[n:]
	}
	return c
}

// Whole returns the part of c with all its files. ok is false if the parts of the checkpoint
// before do not have those that were left out.
func (c Cut) Whole(before []dataflow.Part) (p dataflow.Part, ok bool) {
	p, n := c.Part, c.Kept.Files
	if n == 0 {
		return p, true
	}
	i := slices.IndexFunc(before, func(b dataflow.Part) bool { return b.Subtask == p.Subtask })
	if i < 0 || n < 0 || n > len(before[i].Files) || keptOf(before[i].Files[:n]) != c.Kept {
		return p, false
	}
	p.Files = slices.Concat(before[i].Files[:n], p.Files)
	return p, true
}
