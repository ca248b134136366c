package offsets

import (
	"encoding/json"

	"github.com/weirstream/weir/dataflow"
)

// Offsets has the first offset, byte, row or version that a source has not read of each split. A split that is missing
// has the offset 0.
type Offsets map[string]int64

// Comparable reports whether the sources of a kind of connector have Offsets, and obey spi.Env.Until.
func Comparable(kind string) bool { return kind == "kafka" || kind == "files" || kind == "delta" }

// Of returns the offsets of a source's positions. It returns nil if offsets cannot express them, as within a commit.
func Of(kind string, splits []dataflow.SplitState) Offsets {
	if !Comparable(kind) {
		return nil
	}
	all := Offsets{}
	for _, s := range splits {
		var p struct {
			Next, Line, Pass, Version, Row int64
			File                           uint64
			Text, Initial, Static          bool
		}
		switch err := json.Unmarshal(s.Position, &p); {
		case err != nil:
			return nil
		case kind == "delta":
			if p.Initial || p.Static || p.File > 0 || p.Row > 0 {
				return nil
			}
			p.Next = p.Version
		case kind == "files" && (p.Pass != 0 || !p.Text): // the files are read repeatedly, or were by an older release
			return nil
		case p.Next < 0: // within a file whose rows are counted
			p.Next = p.Line - 1
		}
		all[s.Split] = p.Next
	}
	return all
}

// In returns the offsets of a source in the parts of a checkpoint, or nil.
func In(parts []dataflow.Part, source *dataflow.Operator) Offsets {
	var splits []dataflow.SplitState
	for i := range parts {
		splits = append(splits, parts[i].Operators[source.Name].Splits...)
	}
	return Of(source.Connector.Kind, splits)
}

// Behind returns how much is left to read until no split is before its offset in other.
func (o Offsets) Behind(other Offsets) (n int64) {
	for split, at := range other {
		n += max(0, at-o[split])
	}
	return n
}

// Reached reports whether both are known, and no split is before its offset in other.
func (o Offsets) Reached(other Offsets) bool { return o != nil && other != nil && o.Behind(other) == 0 }

// Raise moves each split that is before its offset in other there.
func (o Offsets) Raise(other Offsets) {
	for split, at := range other {
		o[split] = max(o[split], at)
	}
}
