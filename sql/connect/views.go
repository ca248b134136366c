package connect

import (
	"errors"

	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// views is what a session keeps of its temporary views and cached DataFrames.
type views struct{}

func (r *request) createView(m *wire.CreateView) error { return errors.ErrUnsupported }

// persistence is persist, unpersist or storageLevel.
func (r *request) persistence(m *wire.AnalyzePlanRequest, out *wire.AnalyzePlanResponse) error {
	return errors.ErrUnsupported
}

func (r *request) checkpoint(m *wire.Checkpoint) (*wire.CachedRelation, error) {
	return nil, errors.ErrUnsupported
}

// cached returns the rows of a checkpoint.
func (r *request) cached(m *wire.CachedRelation) (*frames.Source, error) {
	return nil, errors.ErrUnsupported
}

func (r *request) removeCached(m *wire.CachedRelation) error { return errors.ErrUnsupported }
