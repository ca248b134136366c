package taskmanager

import (
	"context"
	"errors"

	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/control"
)

// This file gives sources access to the lake's erasure ledger, the list of people whose data was erased on request.
// Sources use it so that reading old input again does not bring erased data back. Without a lake, loading the ledger is
// an error and not an empty list, so that erasures are never silently ignored.

// sourceContext returns actors.Options.SourceContext, or nil if the job does not apply erasures.
func (m *Manager) sourceContext(r control.Records) func(context.Context) context.Context {
	if !r.Erases {
		return nil
	}
	return func(ctx context.Context) context.Context {
		return erasure.NewContext(ctx, erasure.Reading{Load: m.loadErasures})
	}
}

func (m *Manager) loadErasures(ctx context.Context) (*erasure.Ledger, error) {
	root := m.opts.Settings["lake.root"]
	if root == "" {
		return nil, errors.New("this node has no lake, so it cannot know who was erased: start it with --lake")
	}
	lake, err := tablestore.Open(ctx, m.opts.Stores, root)
	if err != nil {
		return nil, err
	}
	return erasure.Load(ctx, lake)
}
