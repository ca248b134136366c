package control

import (
	"encoding/hex"
	"hash/fnv"
	"slices"
	"strconv"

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
	var line []byte // as processes of other builds write it
	for _, f := range files {
		line = strconv.AppendQuote(line[:0], f.Object)
		for _, n := range [...]int64{f.Offset, f.Length, int64(f.CRC32C), int64(f.Epoch), int64(f.Seq), int64(f.Level), int64(f.Groups.From), int64(f.Groups.To)} {
			line = strconv.AppendInt(append(line, ' '), n, 10)
		}
		line = hex.AppendEncode(append(line, ' '), f.Smallest)
		line = hex.AppendEncode(append(line, ' '), f.Largest)
		line = append(line, '\n')
		sum.Write(line)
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

// Without returns d without the files that the parts of a checkpoint before have. It is for a head start
// that holds these.
func (d Deploy) Without(before []dataflow.Part) Deploy {
	if len(before) == 0 || len(d.Parts) == 0 {
		return d
	}
	d.Parts, d.Kept = slices.Clone(d.Parts), make([]Kept, len(d.Parts))
	for i := range d.Parts {
		p := &d.Parts[i]
		if k := slices.IndexFunc(before, func(b dataflow.Part) bool { return b.Subtask == p.Subtask }); k >= 0 {
			if had := keptOf(before[k].Files); had.Files > 0 && had.Files <= len(p.Files) && had == keptOf(p.Files[:had.Files]) {
				d.Kept[i], p.Files = had, p.Files[had.Files:]
			}
		}
	}
	return d
}

// Whole is the inverse of Without. ok is false if the parts before are others.
func (d Deploy) Whole(before []dataflow.Part) (whole Deploy, ok bool) {
	if d.Kept == nil || len(d.Kept) != len(d.Parts) {
		return d, d.Kept == nil
	}
	parts := make([]dataflow.Part, len(d.Parts))
	for i, p := range d.Parts {
		if parts[i], ok = (Cut{Part: p, Kept: d.Kept[i]}).Whole(before); !ok {
			return d, false
		}
	}
	d.Parts, d.Kept = parts, nil
	return d, true
}
