package connect

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// changesTable reports whether a relation has an effect.
func changesTable(m *wire.DeltaRelation) bool {
	return m.Scan == nil && m.DescribeHistory == nil && m.DescribeDetail == nil && m.IsDeltaTable == nil
}

// deltaSource returns a relation without an effect.
func (r *request) deltaSource(m *wire.DeltaRelation) (*frames.Source, error) {
	return nil, errors.ErrUnsupported
}

// deltaChange runs a relation with an effect, and returns its metrics.
func (r *request) deltaChange(m *wire.DeltaRelation) (*column.Batch, error) {
	return nil, errors.ErrUnsupported
}

func (r *request) deltaCommand(m *wire.DeltaCommand) error { return errors.ErrUnsupported }
