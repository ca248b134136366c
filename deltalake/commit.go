package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

// Commit is one transaction. The zero value of each field means "not part of it".
type Commit struct {
	Operation    string            // for history; "WRITE"
	Parameters   map[string]string // of the operation, for history
	Metrics      map[string]string // of the operation, for history
	UserMetadata string            // free text, for history

	// AppID and AppVersion make the commit idempotent: it is made only if the
	// table's version of AppID is below AppVersion, and then records AppVersion.
	AppID      string
	AppVersion int64

	Adds    []*AddFile
	Removes []*RemoveFile
	Changes []*ChangeFile
	Domains []DomainMetadata

	// Protocol and Metadata replace the table's.
	Protocol *Protocol
	Metadata *Metadata

	// Spec is what the added files were written with. When the table's metadata
	// has changed since, the commit goes on only if the files still fit it, and no
	// constraint, invariant, generated column or default was added. Who cannot say
	// what his files were written with, or finds another FileSpec.Layout or Rules
	// noted with them, asks Table.CheckFiles first.
	Spec *FileSpec

	// Base is the snapshot that the transaction read; nil for a blind append.
	// Commits made since are checked for conflicts with what was read.
	Base *Snapshot
	// ReadAll says that all rows of Base were read; Filter narrows it down.
	ReadAll bool
	Filter  *Expr
	// Reads are files of Base that were read, beside Filter.
	Reads []*AddFile
	// Exclusive makes every commit since Base a conflict.
	Exclusive bool

	create     bool            // version 0 or nothing
	redefines  bool            // the new properties hold for the new rows alone
	revives    bool            // Adds are files of older versions, and must stay if the commit fails
	rearranges bool            // no row changes: optimize
	preserves  bool            // rows that are updated or copied keep their ids
	replaces   map[string]bool // partitions, by FileSpec.partitionOf, whose rows are replaced whole
	rowsTaken  int64           // row ids below it are in use, whatever the table's mark says
	system     []DomainMetadata
	inputs     []string // of AppendInputs

	// Of a commit that a Stage has squashed:
	parts []*Commit // the staged commits, for what they have read
	txns  []Txn     // their application versions
}

type onceKey struct{}

// Once makes the next commit of each table under ctx idempotent, whatever method makes it, as
// Commit.AppID and AppVersion do: one that they were used for before is not made again.
func Once(ctx context.Context, appID string, appVersion int64) context.Context {
	return context.WithValue(ctx, onceKey{}, Txn{AppID: appID, Version: appVersion})
}

type userMetadataKey struct{}

// WithUserMetadata gives a text to the commits under ctx that have no Commit.UserMetadata.
func WithUserMetadata(ctx context.Context, text string) context.Context {
	return context.WithValue(ctx, userMetadataKey{}, text)
}

// CommitResult says what became of a Commit.
type CommitResult struct {
	Version          int64     // of the commit; of the newest snapshot when AlreadyCommitted
	AlreadyCommitted bool      // AppVersion was recorded before; nothing was done
	Snapshot         *Snapshot // the table after it
	Attempts         int       // versions that were tried
	// Upkeep is what failed after the commit, such as writing a Delta checkpoint.
	// The commit stands; the next one tries again.
	Upkeep error
}

// A ConflictError says that a commit made meanwhile contradicts what a
// transaction read. The transaction must be done again on a new snapshot.
type ConflictError struct {
	Class   ConflictClass
	Version int64  // the commit that won
	Detail  string // what they disagree on
}

// ConflictClass names why two transactions exclude each other, in the words of
// Delta's documentation.
type ConflictClass string

// The classes of conflicts.
const (
	ConcurrentAppend       ConflictClass = "concurrent append"
	ConcurrentDeleteRead   ConflictClass = "concurrent delete-read"
	ConcurrentDeleteDelete ConflictClass = "concurrent delete-delete"
	MetadataChanged        ConflictClass = "metadata changed"
	ProtocolChanged        ConflictClass = "protocol changed"
	ConcurrentTransaction  ConflictClass = "concurrent transaction"
)

// Error implements error.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("deltalake: %s: version %d %s; run the operation again on the new version", e.Class, e.Version, e.Detail)
}

// Commit makes the next version of the table. It rebases over commits of others
// that do not contradict it, resolves ambiguous answers of the store by reading
// back, and is idempotent by AppID and AppVersion. After a *ConflictError or an
// *UnsupportedError nothing of the commit is in the table; after another error, or
// a cancelled context, it may be: give it an AppID and send it again.
func (t *Table) Commit(ctx context.Context, c Commit) (*CommitResult, error) {
	if o, ok := ctx.Value(onceKey{}).(Txn); ok && c.AppID == "" {
		c.AppID, c.AppVersion = o.AppID, o.Version
	}
	if err := c.validate(); err != nil {
		return nil, &refusal{err}
	}
	latest, err := t.fresh(ctx)
	if err != nil {
		return nil, &refusal{err}
	}
	blind := c.Base == nil && len(c.Removes) == 0
	checked := latest
	if c.Base != nil {
		checked = c.Base
	}
	base := checked
	txnID := uuid.NewString()
	for attempt := 1; attempt <= t.opts.Attempts; attempt++ {
		if latest.version > checked.version {
			if err := t.checkConflicts(ctx, &c, checked.version, latest); err != nil {
				return nil, &refusal{cmp.Or(checked.stillThere(ctx), err)}
			}
			checked = latest
		}
		if c.AppID != "" {
			if v, ok := latest.TxnVersion(c.AppID); ok && v >= c.AppVersion {
				// What we remember may be behind, but a recorded version never goes back.
				return &CommitResult{Version: latest.version, AlreadyCommitted: true, Snapshot: latest, Attempts: attempt - 1}, nil
			}
		}
		if c.create && latest.version >= 0 {
			return nil, &refusal{fmt.Errorf("%w: the table is at version %d", ErrExists, latest.version)}
		}
		if err := t.allowed(ctx, &c, latest); err != nil {
			return nil, &refusal{err}
		}
		if latest.Sealed() > base.Sealed() {
			if err := t.checkUncut(ctx, &c, latest); err != nil {
				return nil, &refusal{err}
			}
		}
		actions, err := t.commitActions(ctx, &c, latest, base, txnID, blind)
		if err != nil {
			return nil, &refusal{err}
		}
		data, err := encodeActions(actions)
		if err != nil {
			return nil, &refusal{err}
		}
		won, err := t.publish(ctx, latest, data, txnID)
		if err != nil {
			return nil, err
		}
		if won {
			return t.committed(ctx, &c, latest, actions, data, attempt)
		}
		if latest, err = t.advance(ctx, latest); err != nil {
			return nil, &refusal{err}
		}
		latest = t.keep(latest, t.opts.Now())
	}
	return nil, &refusal{fmt.Errorf("deltalake: commit lost %d races in a row; give it more Attempts or fewer writers", t.opts.Attempts)}
}

func (c *Commit) validate() error {
	var errs []error
	for _, a := range c.Adds {
		if a == nil || a.Path == "" {
			errs = append(errs, errors.New("deltalake: Commit.Adds holds a file without a path"))
		}
	}
	for _, d := range c.Domains {
		if strings.HasPrefix(d.Domain, "delta.") {
			errs = append(errs, fmt.Errorf("deltalake: the metadata domain %q belongs to Delta itself", d.Domain))
		}
	}
	if (len(c.Removes) > 0 || c.ReadAll || c.Filter != nil || len(c.Reads) > 0) && c.Base == nil {
		errs = append(errs, errors.New("deltalake: a Commit that reads or removes needs the Base snapshot it read"))
	}
	return errors.Join(errs...)
}

// allowed checks a commit against the rules of the table it would land on.
func (t *Table) allowed(ctx context.Context, c *Commit, s *Snapshot) error {
	if stageOf(t) != nil && c.rearranges {
		return &UnsupportedError{Op: "written", Feature: "compaction in a transaction"}
	}
	protocol, meta := s.protocol, s.metadata
	if c.Protocol != nil {
		protocol = c.Protocol
	}
	if c.Metadata != nil {
		meta = c.Metadata
	}
	if err := s.protocol.checkWrite(); err != nil { // also where the commit would change it
		return err
	}
	if err := protocol.checkWrite(); err != nil {
		return err
	}
	if err := t.guardView(s.protocol, s.metadata); err != nil {
		return err
	}
	if protocol.IsView() && !t.opts.MaintainsView {
		return fmt.Errorf("deltalake: the feature %s belongs to materialized views: use CREATE MATERIALIZED VIEW in a job", ViewFeature)
	}
	if err := protocol.checkRowTracking(meta); err != nil {
		return err
	}
	if c.Metadata != nil {
		spec, err := NewFileSpec(meta)
		if err == nil {
			err = spec.holdsData()
		}
		if err != nil {
			return err
		}
	}
	if protocol.hasWriter("clustering") && len(meta.PartitionColumns) > 0 {
		return errors.New("deltalake: a table with partition columns cannot have the feature clustering")
	}
	if _, _, err := s.clustering(); err != nil {
		return err
	}
	if len(c.Domains)+len(c.system) > 0 && !protocol.hasWriter("domainMetadata") {
		return errors.New("deltalake: the table has no metadata domains; set delta.feature.domainMetadata to supported first")
	}
	for _, r := range c.Removes {
		if r.DataChange && !c.redefines && c.Parameters[erasureParameter] == "" {
			if err := appendOnly(protocol, meta, c.Operation); err != nil {
				return err
			}
			break
		}
	}
	if c.Spec != nil && c.Metadata == nil && s.metadata != c.Spec.meta {
		if err := c.Spec.fits(s.spec); err != nil {
			return &ConflictError{MetadataChanged, s.version, err.Error()}
		}
	}
	return t.stillReserved(ctx, s, c.Adds)
}

// commitActions builds the log lines of a try; commitInfo is first.
func (t *Table) commitActions(ctx context.Context, c *Commit, latest, base *Snapshot, txnID string, blind bool) ([]action, error) {
	now := t.opts.Now().UnixMilli()
	info := &CommitInfo{
		Timestamp: now, Operation: cmp.Or(c.Operation, "WRITE"), OperationParameters: c.Parameters, OperationMetrics: c.Metrics,
		UserMetadata: c.UserMetadata, EngineInfo: t.opts.Engine, TxnID: txnID, IsBlindAppend: &blind, IsolationLevel: latest.isolation(),
	}
	if text, ok := ctx.Value(userMetadataKey{}).(string); ok && info.UserMetadata == "" {
		info.UserMetadata = text
	}
	if info.OperationParameters == nil {
		info.OperationParameters = map[string]string{}
		if c.Operation == "" {
			info.OperationParameters["mode"] = "Append"
		}
	}
	if base.version >= 0 {
		v := base.version
		info.ReadVersion = &v
	}
	meta := latest.metadata
	ict, set, err := t.stamp(ctx, c, latest, now)
	if err != nil {
		return nil, err
	}
	if info.InCommitTimestamp = ict; set != nil {
		meta = set
	}
	protocol := latest.protocol
	if c.Protocol != nil {
		protocol = c.Protocol
	}
	adds, rowDomain, err := c.numberRows(latest, protocol, meta)
	if err != nil {
		return nil, err
	}
	if meta.tracksRows() {
		info.Tags = map[string]string{rowsPreserved: strconv.FormatBool(c.preserves || len(c.Removes) == 0)}
	}
	if c.Metadata != nil && latest.version >= 0 && meta.movesMarks(latest.metadata) {
		if info.Tags == nil {
			info.Tags = map[string]string{}
		}
		info.Tags[identityUpdate] = "true"
	}
	info.Previous = latest.digest.sum
	actions := []action{{CommitInfo: info}}
	if c.Protocol != nil {
		actions = append(actions, action{Protocol: c.Protocol})
	}
	if set != nil {
		actions = append(actions, action{Metadata: set})
	}
	if c.AppID != "" {
		actions = append(actions, action{Txn: &Txn{AppID: c.AppID, Version: c.AppVersion, LastUpdated: &now}})
	}
	for i := range c.txns {
		actions = append(actions, action{Txn: &c.txns[i]})
	}
	inputs, err := latest.inputActions(c.inputs, now)
	if err != nil {
		return nil, err
	}
	actions = append(actions, inputs...)
	for i := range c.Domains {
		actions = append(actions, action{Domain: &c.Domains[i]})
	}
	for i := range c.system {
		actions = append(actions, action{Domain: &c.system[i]})
	}
	if rowDomain != nil {
		actions = append(actions, action{Domain: rowDomain})
	}
	for _, r := range c.Removes {
		actions = append(actions, action{Remove: r})
	}
	for _, a := range adds {
		actions = append(actions, action{Add: a.logged()})
	}
	for _, f := range c.Changes {
		actions = append(actions, action{Change: f})
	}
	return actions, nil
}

// publish tries to write the version after base. It returns whether our commit is the
// one that stands there; an error leaves that open.
func (t *Table) publish(ctx context.Context, base *Snapshot, data []byte, txnID string) (bool, error) {
	version := base.version + 1
	path := commitPath(version)
	var firstErr error
	sent := false
	loop := retry.Policy{First: 2 * time.Millisecond}.Start(clock.Wall())
	for spent := time.Duration(0); spent <= t.opts.Patience; {
		if firstErr != nil {
			spent += loop.Pause()
			if loop.Wait(ctx) != nil {
				return false, ctx.Err()
			}
		}
		outrun, err := base.Fingerprint().check(ctx, t.store)
		switch replaced := errors.As(err, new(*ReplacedError)); {
		case replaced && !sent:
			return false, &refusal{err}
		case replaced: // not wrapped: an earlier try may have left with the table
			return false, fmt.Errorf("%v; that happened while version %d was written", err, version)
		case outrun && !sent:
			return false, nil
		case err == nil && !outrun:
			sent = true
			if err = t.store.PutIfAbsent(ctx, path, data); err == nil {
				return true, nil
			}
		case err == nil:
			err = errors.New("the log was cleaned up past it")
		}
		if firstErr == nil {
			firstErr = err
		}
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		// Taken, refused or unknown: what stands there decides. An earlier try of
		// ours may have landed although its answer was lost.
		actions, rerr := t.commitAt(ctx, version)
		switch {
		case rerr == nil:
			return ours(actions, txnID), nil
		case errors.Is(rerr, ErrNotFound):
			continue // nothing there yet: the same bytes may be tried again
		case ctx.Err() != nil:
			return false, ctx.Err()
		}
	}
	return false, fmt.Errorf("deltalake: version %d cannot be written: %w", version, firstErr)
}

func ours(actions []action, txnID string) bool {
	return slices.ContainsFunc(actions, func(a action) bool { return a.CommitInfo != nil && a.CommitInfo.TxnID == txnID })
}

// committed moves the table to the version just written and does what is due.
func (t *Table) committed(ctx context.Context, c *Commit, latest *Snapshot, actions []action, data []byte, attempts int) (*CommitResult, error) {
	next := latest.fork()
	next.version, next.ict, next.digest = latest.version+1, 0, digestOf(data)
	for i := range actions {
		if err := next.apply(&actions[i]); err != nil {
			return nil, err
		}
	}
	next.millis = actions[0].CommitInfo.Timestamp
	if err := next.finish(); err != nil {
		return nil, err
	}
	if st := stageOf(t); st != nil {
		return st.record(c, actions, next), nil
	}
	moved, err := t.confirm(ctx, latest, data, t.writeChecksum(ctx, next, actions[0].CommitInfo.TxnID))
	if err != nil {
		return nil, err
	}
	t.keep(next, t.opts.Now())
	r := &CommitResult{Version: next.version, Snapshot: next, Attempts: attempts}
	if moved {
		return r, nil
	}
	r.Upkeep = t.upkeep(ctx, next)
	if !c.rearranges && len(c.Adds) > 0 {
		r.Upkeep = errors.Join(r.Upkeep, t.autoCompact(ctx, next))
	}
	return r, nil
}
