package view

import (
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/coverage"
)

// CoverageOf returns what a table records about its coverage. It returns nil for a table without a record that is not a
// view of a job. A view with a schedule is computed in full by each refresh, and has no metadata domain.
func CoverageOf(p *deltalake.Protocol, m *deltalake.Metadata) *coverage.Record {
	return coverage.Stored(m.Configuration, p.IsView() && slices.Contains(p.Features(), "domainMetadata"))
}
