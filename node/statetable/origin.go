package statetable

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/migrate"
)

// originProperty is the table property in which an export records its Origin.
const originProperty = "weir.state.origin"

// An Origin is the checkpoint that a table of state was exported from. The state reflects the input up to there, so a
// job that reads on from any other position would lack rows, or count them twice.
type Origin struct {
	Pipeline  dataflow.Pipeline `json:"pipeline"`
	Epoch     dataflow.Epoch    `json:"epoch"`
	Positions string            `json:"positions"` // a digest of those of all sources; "" if it is not recorded
}

func originAt(m *checkpoint.Manifest) Origin {
	var splits []string
	for _, part := range m.Parts {
		for name, op := range part.Operators {
			for _, s := range op.Splits {
				splits = append(splits, fmt.Sprintf("%q %q %x", name, s.Split, s.Position))
			}
		}
	}
	slices.Sort(splits)
	return Origin{m.Pipeline, m.Epoch, fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(splits, "\n"))))}
}

// OriginOf returns the origin of a table, which is zero unless the table is an export.
func OriginOf(table *deltalake.Snapshot) (o Origin, err error) {
	text, ok := table.Metadata().Configuration[originProperty]
	if !ok {
		o.Pipeline, o.Epoch = migrate.ExportedCheckpoint(table.Metadata().Description)
		return o, nil
	}
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		return o, fmt.Errorf("its property %s is damaged: %w", originProperty, err)
	}
	return o, nil
}

// Fits reports whether the sources of a checkpoint are where they were at the export.
func (o Origin) Fits(m *checkpoint.Manifest) bool {
	if o.Positions == "" {
		return o.Epoch == m.Epoch
	}
	return o.Positions == originAt(m).Positions
}
