package view

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/coverage"
)

// ProofPath is the object with the Proof of a view. It is outside _weir_view, where the job deletes what it does not
// know.
const ProofPath = "_weir_verified"

// A Proof says that weir verify has passed on a view of an earlier release. It is no commit, because only the view's
// job may write its log. It ends when the view gets another build or another query.
type Proof struct {
	Build       string           `json:"build"`
	Fingerprint string           `json:"fingerprint"`
	Inputs      []coverage.Input `json:"inputs,omitempty"`
}

// isMaintained reports whether a table is a view of a job. A view with a schedule is computed in full by each refresh,
// and has no metadata domain.
func isMaintained(p *deltalake.Protocol) bool {
	return p.IsView() && slices.Contains(p.Features(), "domainMetadata")
}

// NeedsProof reports whether a table is a view whose coverage depends on a Proof.
func NeedsProof(p *deltalake.Protocol, m *deltalake.Metadata) bool {
	return isMaintained(p) && m.Configuration[continuedProperty] != "true" &&
		coverage.Parse(m.Configuration[coverage.Property]).Unknown == coverage.EarlierRelease
}

// CoverageOf returns what the newest version of a table records about its coverage, together with its Proof. It returns
// nil for a table without a record that is not a view.
func CoverageOf(
	ctx context.Context, store deltalake.Store, p *deltalake.Protocol, m *deltalake.Metadata,
) (*coverage.Record, error) {
	if p.IsView() && !isMaintained(p) {
		return &coverage.Record{Unknown: "each refresh computes it from what its inputs have at that time"}, nil
	}
	r := coverage.Stored(m.Configuration, isMaintained(p))
	if !NeedsProof(p, m) {
		return r, nil
	}
	text, err := store.Get(ctx, ProofPath)
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, err
	}
	var proof Proof
	if json.Unmarshal(text, &proof) != nil || proof.Fingerprint != m.Configuration[fingerprintProperty] {
		return r, nil
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{}) // only the log has the build
	if err != nil {
		return nil, err
	}
	record, err := RecordOf(t.Latest())
	if record == nil || record.Build != proof.Build {
		return r, err
	}
	r.Unknown = ""
	if r.Inputs == nil { // otherwise an upgrade has recorded them, and keeps their names up to date
		r.Inputs = proof.Inputs
	}
	return r, nil
}
