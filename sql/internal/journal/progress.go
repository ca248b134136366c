package journal

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/sql/internal/lake"
)

// progressDir has one object for each idempotency key. Its name sorts after the days of the history.
const progressDir = statementsDir + "once/"

// A Step is a statement that has run under an idempotency key. It has digests in place of its text, so it cannot hold a
// password or a person's data.
type Step struct {
	Number int `json:"number"` // its position in its script, from 1
	// Chain is a digest of the statement and of all that preceded it. It is empty after an edit has outdated the step.
	Chain string `json:"chain"`
	// Runs counts how often the statement has taken effect. Each run has another Delta transaction identifier.
	Runs int `json:"runs,omitempty"`
	// Idempotent is set if running the statement again, or another in its place, adds nothing to its result.
	Idempotent bool `json:"idempotent,omitempty"`
	// Reads are the tables that an idempotent statement has read. It stops being one when the script changes them.
	Reads []string `json:"reads,omitempty"`
	// Lost is set for a statement that only filled the session, from a table that a later statement has changed.
	Lost bool `json:"lost,omitempty"`
}

// Progress is the record of the statements that have taken effect under one idempotency key.
type Progress struct {
	Steps map[string]Step `json:"steps"` // by a digest of the statement's text

	store deltalake.Store
	path  string
}

// LoadProgress reads the record of a key, which is empty before the first try.
func LoadProgress(ctx context.Context, l *lake.Lake, key string) (*Progress, error) {
	store, err := urlstore.Open(ctx, l.URI())
	if err != nil {
		return nil, err
	}
	path := fmt.Sprintf("%s%x.json", progressDir, sha256.Sum256([]byte(key)))
	p := &Progress{Steps: map[string]Step{}, store: store, path: path}
	data, err := store.Get(ctx, path)
	if err == nil {
		err = json.Unmarshal(data, p)
	}
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, fmt.Errorf("read which statements have run before, in the lake's %s: %w", path, err)
	}
	return p, nil
}

// Save replaces the stored record.
func (p *Progress) Save(ctx context.Context) error {
	data, err := json.Marshal(p)
	if err == nil {
		// The statement has taken effect, so a timeout or a signal must not keep that from being recorded.
		err = p.store.Put(context.WithoutCancel(ctx), p.path, data)
	}
	if err != nil {
		return fmt.Errorf("the statement has taken effect, but the lake's %s could not record that: %w", p.path, err)
	}
	return nil
}
