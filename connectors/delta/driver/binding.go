package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// identityTimeout bounds how long a checkpoint waits to learn which table is at the sink's path.
const identityTimeout = 10 * time.Second

// How a job whose table was replaced can run again. A mirror needs all rows of its table, so another one does not help.
const (
	putBack    = "put the table back (a dropped one is in the lake's folder _trash)"
	sinkCure   = putBack + ", write to another table, or start the job from scratch with weir run --fresh" + spec.FreshLoses
	mirrorCure = putBack + ", or " + spec.NewSnapshot
	sourceCure = putBack + ", or cancel the job and start it from scratch with weir run --fresh" + spec.FreshLoses
)

// A binding is the table that a sink has written, as the sink's checkpoint has it. Checkpoints of older versions
// have none, and adopt the table that is there.
type binding struct {
	Pipeline dataflow.Pipeline     `json:"pipeline"`
	Path     string                `json:"path"` // as declared, without the options of a URL
	Seen     deltalake.Fingerprint `json:"seen"`
}

// holdsFor tells whether the job is the same and still declares the same table. Otherwise its author chose
// another table on purpose.
func (b *binding) holdsFor(env spi.Env, path tablePath) bool {
	return b != nil && b.Pipeline == env.Pipeline && b.Path == path.String()
}

// stopIfReplaced turns a *ReplacedError into an error that stops the job.
func stopIfReplaced(path tablePath, cure string, err error) error {
	if errors.As(err, new(*deltalake.ReplacedError)) {
		return fmt.Errorf("%q is not the table that the job has written: %w: %s: %w", path, err, cure, spi.ErrStop)
	}
	return nil
}

// checkBindings refuses a table that is missing, is another one, or is behind the restored checkpoint. It must run
// before a missing table is created. bound tells that the sink has written this table before.
func (s Sink) checkBindings(ctx context.Context, env spi.Env, restored map[int][]byte) (bound bool, err error) {
	if len(restored) == 0 {
		return false, nil
	}
	cfg, _, store, err := s.declared(ctx, env)
	if err != nil {
		return false, err
	}
	var newest deltalake.Fingerprint // older versions are in its history
	for _, text := range restored {
		var st writerState
		if json.Unmarshal(text, &st) != nil || !st.Table.holdsFor(env, cfg.path) { // writer.restore reports damage
			continue
		}
		if !bound || st.Table.Seen.Version > newest.Version {
			newest, bound = st.Table.Seen, true
		}
	}
	if err := newest.Check(ctx, store); err != nil {
		return false, explain(cfg, err)
	}
	return bound, nil
}

// identify returns what the checkpoint says of the table, or nil while the sink has written nothing. It runs when
// the epoch's files are closed, so that no checkpoint completes with files that went to another table's folder.
// Subtask 0 also follows the log, so that the checkpoint knows the sink's newest commit.
func (w *writer) identify(wrote bool) (*binding, error) {
	ctx, cancel := context.WithTimeout(w.ctx, identityTimeout)
	defer cancel()
	table := w.filer.table
	var err error
	if w.env.Index == 0 && !w.gone && !w.later {
		_, err = table.Refresh(ctx)
	} else if wrote {
		err = table.Latest().Fingerprint().Check(ctx, table.Store())
	}
	switch replaced := errors.As(err, new(*deltalake.ReplacedError)); {
	case replaced && w.bound:
		return nil, explain(w.cfg, err)
	case replaced: // the restart adopts the new table
		return nil, fmt.Errorf("%s: table %q: %w", who, w.cfg.path, err)
	}
	// Other errors are left to the commit, which checks again and is retried.
	snap := table.Latest()
	_, committed := snap.TxnVersion(appID(w.env))
	if w.bound = w.bound || wrote || committed; !w.bound {
		return nil, nil
	}
	return &binding{w.env.Pipeline, w.cfg.path.String(), snap.Fingerprint()}, nil
}

// appID names a sink in the transactions of its table.
func appID(env spi.Env) string { return string(env.Pipeline) + "/" + string(env.Operator) }

// checkPrepared refuses files that would break the table: those that were written for another table, and those
// that are not in its folder. The folder is searched after a restart, and always where that is cheap.
func (c *committer) checkPrepared(ctx context.Context, tx deltalake.Commit, prepared []files) error {
	snap, store := c.table.Latest(), c.table.Store()
	for _, f := range prepared {
		if f.Table != nil && f.Table.Table != snap.Metadata().ID {
			if err := f.Table.Check(ctx, store); err != nil {
				return err
			}
		}
	}
	if _, local := store.(*deltalake.FolderStore); !local && c.mine != 0 {
		return nil
	}
	gone, err := firstMissing(ctx, store, tx.Adds)
	if gone == "" || err != nil {
		return err
	}
	if snap, err = c.table.Refresh(ctx); err != nil {
		return err
	}
	if done, ok := snap.TxnVersion(c.app); ok && done >= tx.AppVersion {
		return nil // a repeat: the files were compacted or merged
	}
	return fmt.Errorf("epoch %d has rows in %s, and that file is not in the table's folder: it was vacuumed, or the folder was moved meanwhile: put the file back, or restore an older checkpoint: %w", tx.AppVersion, gone, spi.ErrStop)
}

// mirrorBindings are the tables that a mirror has committed to, by their names in the database. It is safe for
// concurrent use.
type mirrorBindings struct {
	stores objstore.Openers

	mu       sync.Mutex
	tables   map[string]*binding
	prepared map[dataflow.Epoch][]string // tables that each unfinished epoch changes
	changed  map[string]bool             // committed since their fingerprint was read
}

// finished notes that all epochs up to one were committed.
func (m *mirrorBindings) finished(epoch dataflow.Epoch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e, names := range m.prepared {
		if e > epoch {
			continue
		}
		for _, name := range names {
			m.changed[name] = true
		}
		delete(m.prepared, e)
	}
}

// prepare gives the portions of an epoch the fingerprints that their tables must have, and returns the bindings for
// the checkpoint.
func (m *mirrorBindings) prepare(env spi.Env, epoch dataflow.Epoch, portions []portion) map[string]*binding {
	path := tablePath(env.Connector.Options["path"])
	m.mu.Lock()
	changed := m.changed
	m.changed = map[string]bool{}
	m.mu.Unlock()
	seen := map[string]deltalake.Fingerprint{}
	for name := range changed {
		if f, err := mirroredFingerprint(m.stores, env, name); err == nil { // else the older fingerprint stays
			seen[name] = f
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, f := range seen {
		if old := m.tables[name]; !old.holdsFor(env, path) || old.Seen.Table == f.Table && old.Seen.Version < f.Version {
			m.tables[name] = &binding{env.Pipeline, path.String(), f}
		}
	}
	for i := range portions {
		p := &portions[i]
		if p.Begin != nil { // a new copy replaces whatever is there
			delete(m.tables, p.Table)
		}
		if b := m.tables[p.Table]; b.holdsFor(env, path) {
			p.After = &b.Seen
		}
		m.prepared[epoch] = append(m.prepared[epoch], p.Table)
	}
	return maps.Clone(m.tables)
}

func mirroredFingerprint(stores objstore.Openers, env spi.Env, name string) (deltalake.Fingerprint, error) {
	ctx, cancel := context.WithTimeout(context.Background(), identityTimeout)
	defer cancel()
	at, err := mirroredAt(ctx, stores, env, name)
	if err != nil {
		return deltalake.Fingerprint{}, err
	}
	store, err := tablestore.Open(ctx, stores, at)
	if err != nil {
		return deltalake.Fingerprint{}, err
	}
	return deltalake.ReadFingerprint(ctx, store)
}

// checkBound refuses to apply changes to another table than the one that has the rows before them. A new copy
// needs no rows before it, and takes whatever table is there.
func (m *mirror) checkBound(ctx context.Context, name string, portions []portion) error {
	k, err := m.open(ctx, name)
	if err != nil {
		return err
	}
	if k.table != nil {
		err = k.table.Latest().Fingerprint().Check(ctx, k.store)
	}
	if slices.ContainsFunc(portions, func(p portion) bool { return p.Begin != nil }) {
		if !errors.As(err, new(*deltalake.ReplacedError)) {
			return err
		}
		delete(m.tables, name)
		return nil
	}
	if after := portions[len(portions)-1].After; err == nil && after != nil {
		err = after.Check(ctx, k.store)
	}
	return cmp.Or(stopIfReplaced(tablePath(k.path), mirrorCure, err), err)
}

// firstMissing returns the path of the first of some files that is not in the store, or "".
func firstMissing(ctx context.Context, store deltalake.Store, adds []*deltalake.AddFile) (string, error) {
	missing := make([]bool, len(adds))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(32)
	for i, a := range adds {
		g.Go(func() error {
			path, err := url.PathUnescape(a.Path)
			if err == nil {
				_, err = store.Stat(ctx, path)
			}
			if missing[i] = errors.Is(err, deltalake.ErrNotFound); missing[i] {
				return nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil || !slices.Contains(missing, true) {
		return "", err
	}
	return adds[slices.Index(missing, true)].Path, nil
}
