// Package erasure remembers erased people as keyed hashes, and recognizes them in rows, records and texts.
//
// Concurrency: a Ledger and a Matcher are safe for concurrent use while nobody changes their records. Of two writers
// of one record, in any processes, at most one succeeds.
//
// Durability: a record is in the lake when Begin or Save returns. Format: docs/internals/format/erasures.md.
package erasure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/model"
)

// Dir is the folder of a lake that has its erasures. Whoever reads it can test whether a value was erased.
const Dir = "_erasures/"

const (
	recordsDir    = Dir + "records/"
	formatVersion = 2
	readsAtOnce   = 16
)

// ErrConflict reports that another writer was first. The caller must load the ledger again.
var ErrConflict = errors.New("erasure: another writer has changed the record")

// A Record is one erasure as it is stored.
type Record struct {
	Format   int   `json:"format"`
	Revision int64 `json:"revision"`
	model.Erasure

	Secret string          `json:"secret_id"`
	Keys   map[string]Keys `json:"keys"`           // by identity
	Cuts   map[string]Cut  `json:"cuts,omitempty"` // by dataset

	Needles map[string]Needles `json:"needles,omitempty"` // by identity, until the erasure has finished
}

// FormatOf returns the lowest format whose readers understand a plan.
func FormatOf(plan *model.Erasure) int {
	if slices.ContainsFunc(plan.Columns, model.IdentityColumn.NeedsProofs) {
		return 2
	}
	return 1
}

// A Ledger is the erasures that a lake had when it was loaded.
type Ledger struct {
	Records []*Record // oldest first
	secret  *secret   // nil without records
}

func recordPath(id, revision int64) string {
	return fmt.Sprintf("%s%010d-%010d.json", recordsDir, id, revision)
}

// listRevisions returns the stored revisions of each erasure, oldest first.
func listRevisions(ctx context.Context, lake deltalake.Store) (map[int64][]int64, error) {
	all := map[int64][]int64{}
	for info, err := range lake.List(ctx, recordsDir, "") {
		if err != nil {
			return nil, fmt.Errorf("erasure: list %s: %w", recordsDir, err)
		}
		var id, revision int64
		_, err = fmt.Sscanf(info.Path, recordsDir+"%d-%d.json", &id, &revision)
		if err == nil && info.Path == recordPath(id, revision) {
			all[id] = append(all[id], revision)
		}
	}
	return all, nil
}

// Load reads the erasures of a lake. That takes one request if there are none. After an error the caller must not read
// on without a filter, because that would bring people back.
func Load(ctx context.Context, lake deltalake.Store) (*Ledger, error) {
	records, err := readRecords(ctx, lake)
	for try := 0; try < 5 && errors.Is(err, deltalake.ErrNotFound); try++ { // Save has replaced a listed revision
		records, err = readRecords(ctx, lake)
	}
	if err != nil {
		return nil, err
	}
	if len(records) == 0 {
		return &Ledger{}, nil
	}
	s, err := readSecret(ctx, lake)
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		if r.Secret != s.id {
			return nil, fmt.Errorf("%s in the lake is not the secret of erasure %d: restore it from a backup", secretPath, r.ID)
		}
	}
	return &Ledger{records, s}, nil
}

func readRecords(ctx context.Context, lake deltalake.Store) ([]*Record, error) {
	revisions, err := listRevisions(ctx, lake)
	if err != nil {
		return nil, err
	}
	records := make([]*Record, len(revisions))
	var reads errgroup.Group
	reads.SetLimit(readsAtOnce)
	for i, id := range slices.Sorted(maps.Keys(revisions)) {
		reads.Go(func() (err error) {
			records[i], err = readRecord(ctx, lake, recordPath(id, slices.Max(revisions[id])))
			return err
		})
	}
	return records, reads.Wait()
}

func readRecord(ctx context.Context, lake deltalake.Store, path string) (*Record, error) {
	text, err := lake.Get(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("erasure: read %s: %w", path, err)
	}
	r := new(Record)
	err = json.Unmarshal(text, r)
	if r.Format > formatVersion {
		return nil, fmt.Errorf("%s in the lake has format %d, and this weir reads up to %d: use a newer weir",
			path, r.Format, formatVersion)
	}
	whole := err == nil && recordPath(r.ID, r.Revision) == path && len(r.Keys) > 0
	for _, keys := range r.Keys {
		whole = whole && keys.valid()
	}
	for _, n := range r.Needles {
		whole = whole && len(n.Hashes)%digestBytes == 0 && len(n.Prints)%4 == 0
	}
	if !whole {
		return nil, fmt.Errorf("%s in the lake is damaged: restore it from a backup", path)
	}
	return r, nil
}

// Begin stores a plan under the next id, with the hashes of some values by identity. If the project has an unfinished
// erasure of the same values, it returns that instead, so a request can be repeated.
func Begin(ctx context.Context, lake deltalake.Store, plan model.Erasure, values map[string][]string) (*Record, error) {
	if err := CheckValues(plan.Columns, values); err != nil {
		return nil, err
	}
	l, err := Load(ctx, lake)
	if err == nil && l.secret == nil {
		l.secret, err = createSecret(ctx, lake)
	}
	if err != nil {
		return nil, err
	}
	r := &Record{Format: FormatOf(&plan), Erasure: plan, Secret: l.secret.id, Keys: map[string]Keys{}}
	for identity, all := range values {
		r.Keys[identity] = l.secret.keysOf(all, IgnoreOf(plan.Columns, identity))
	}
	r.Needles = map[string]Needles{}
	for identity, all := range values {
		r.Needles[identity] = l.secret.needlesOf(all)
	}
	r.ID = 1
	for _, earlier := range l.Records {
		if earlier.Finished.IsZero() && earlier.Project == r.Project && maps.EqualFunc(earlier.Keys, r.Keys, Keys.equal) {
			return earlier, nil
		}
		r.ID = earlier.ID + 1
	}
	if err := r.Save(ctx, lake); err != nil {
		return nil, err
	}
	return r, nil
}

// Save stores the record as its next revision. After an error, the caller must load the ledger again.
func (r *Record) Save(ctx context.Context, lake deltalake.Store) error {
	next := *r
	next.Revision++
	text, err := json.Marshal(next)
	if err == nil {
		err = lake.PutIfAbsent(ctx, recordPath(r.ID, next.Revision), text)
	}
	if errors.Is(err, deltalake.ErrExists) {
		return ErrConflict
	}
	if err != nil {
		return fmt.Errorf("erasure: store record %d: %w", r.ID, err)
	}
	revisions, err := listRevisions(ctx, lake)
	if err != nil {
		return err
	}
	for _, revision := range revisions[r.ID] {
		switch {
		case revision > next.Revision: // the place was free only because it had been deleted
			return ErrConflict
		case revision < r.Revision: // the previous one stays, for a listing that is under way
			_ = lake.Delete(ctx, recordPath(r.ID, revision)) // only the newest revision counts
		}
	}
	r.Revision = next.Revision
	return nil
}
