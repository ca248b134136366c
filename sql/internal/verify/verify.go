package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
)

// A Verdict says whether a materialized view has the rows of its query.
type Verdict string

// The verdicts.
const (
	Equal        Verdict = "equal"
	Different    Verdict = "different"
	Unverifiable Verdict = "cannot verify"
)

// A Verification is the outcome of Verify.
type Verification struct {
	Verdict     Verdict  `json:"verdict"`
	Name        string   `json:"view"`
	Version     int64    `json:"version"`
	Rows        int64    `json:"rows"`                  // of the view
	Differences int64    `json:"differences,omitempty"` // distinct rows that are missing or unexpected
	Reason      string   `json:"reason,omitempty"`      // why it cannot be verified, or the versions that it mixes
	Allowed     []string `json:"allowed,omitempty"`     // what it has allowed for

	// Unsupported reports that the view is Unverifiable because of what it is, and not because something went wrong.
	Unsupported bool `json:"unsupported,omitempty"`

	// Superseded reports that the version is not the newest. Only that has the following fields.
	Superseded bool               `json:"superseded,omitempty"`
	Coverage   *coverage.Coverage `json:"coverage,omitempty"`
	// Further is the outcome of another check of a view that is Unsupported, if there is one for its kind.
	Further *Check `json:"further,omitempty"`
}

// A Check is the outcome of a comparison with something else than the query over the recorded input.
type Check struct {
	Kind        string   `json:"kind"` // onward or snapshot
	Verdict     Verdict  `json:"verdict"`
	Checked     string   `json:"checked,omitempty"`   // what was compared with what
	Unchecked   []string `json:"unchecked,omitempty"` // what that comparison has left out
	Differences int64    `json:"differences,omitempty"`
	Reason      string   `json:"reason,omitempty"` // why it cannot be verified
	Allowed     []string `json:"allowed,omitempty"`
}

// An obstacle is a reason why a view cannot be verified.
type obstacle struct{ error }

func cannot(format string, args ...any) error { return obstacle{fmt.Errorf(format, args...)} }

// A limitation is the cause of an obstacle that every later version of the view will have too.
type limitation struct{ error }

func unsupported(format string, args ...any) error {
	return obstacle{limitation{fmt.Errorf(format, args...)}}
}

// Verify recomputes a version of a materialized view from the inputs that it reflects, and gives the first rows that
// differ to out. A negative version is the newest. wasNewest says that it was so when the caller chose it.
func (checker *Checker) Verify(
	ctx context.Context, name string, version int64, wasNewest bool, out result.Output,
) (Verification, error) {
	v := checker.newVerifier(name, version)
	err := v.run(ctx, out)
	if err == nil && v.Verdict == Equal {
		err = v.checkConsistency(ctx, out)
	}
	if err == nil && v.Verdict == Equal {
		err = v.checkLaterRows(ctx)
	}
	if why, ok := errors.AsType[obstacle](err); ok && ctx.Err() == nil &&
		!errors.As(why.error, new(*catalog.DeniedError)) {
		v.Verdict, v.Reason, err = Unverifiable, why.Error(), nil
		v.Unsupported = errors.As(why.error, new(limitation))
	} else if err != nil {
		v.Verdict = Unverifiable
	}
	if err != nil || v.stored == nil {
		return v.Verification, err
	}
	if v.Superseded = !wasNewest && v.Version < v.stored.newest; v.Superseded {
		return v.Verification, nil
	}
	v.recordProof(ctx)
	if v.Unsupported && v.View.Node != nil && v.Plan.TTL == 0 && v.behavior.Obstacle == "" {
		v.Further = v.checkFurther(ctx, out)
	}
	return v.Verification, nil
}

// checkFurther returns nil if there is no further check for the view. No failure of one is an error of Verify, so that
// those who do not look at the outcome are not affected.
func (v *verifier) checkFurther(ctx context.Context, out result.Output) *Check {
	check, compare := &Check{Kind: "onward"}, v.checkOnward
	if slices.ContainsFunc(v.behavior.Scans, replay.Captures) {
		check.Kind, compare = "snapshot", v.checkSnapshot
	} else if !v.info.Continued {
		return nil
	}
	last, err := compare(ctx, check, out)
	if err != nil {
		return &Check{Kind: check.Kind, Verdict: Unverifiable, Reason: err.Error()}
	}
	check.Verdict, check.Differences, check.Allowed = last.Verdict, last.Differences, last.Allowed
	return check
}

// A verifier checks one version of a view.
type verifier struct {
	Verification
	checker *Checker
	*matview.Definition
	behavior replay.Behavior

	stored    *storedVersion
	from      string // the version, as an item of FROM
	schema    *deltalake.Schema
	info      view.Info
	watermark int64

	replaced map[string]replacement     // the inputs that are not read at their recorded versions, by table id
	inputs   map[string]*external.Input // by the name of the table
	followed map[string]TableVersion    // those of inputs that are Delta tables
	expected string                     // if the view differs, the query's rows as an item of FROM
	lenient  bool                       // it has accepted rows or inputs that it could not compare

	audits bool   // it runs for Audit, which must raise no false alarm
	keys   string // the condition on the rows that are compared, or "" for all

	since *storedVersion // if set, only the input after this version is read
	// snapshots, unless it is nil, lets databases be read as they are now. It gets a function for each of them, which
	// reports whether a version of the view reflects all of the snapshot.
	snapshots []func(*storedVersion) bool
}

func (checker *Checker) newVerifier(name string, version int64) *verifier {
	return &verifier{
		Verification: Verification{Name: name, Version: version}, checker: checker,
		inputs: map[string]*external.Input{}, followed: map[string]TableVersion{},
	}
}

// run compares the version with its query over its direct inputs. out may be nil.
func (v *verifier) run(ctx context.Context, out result.Output) error {
	if err := v.prepare(ctx); err != nil {
		return err
	}
	return v.compare(ctx, out)
}

// prepare opens the version and loads its inputs.
func (v *verifier) prepare(ctx context.Context) error {
	if err := v.open(ctx); err != nil {
		return err
	}
	if err := v.checkBatchForm(); err != nil {
		return err
	}
	return v.load(ctx)
}

// checkBatchForm returns an obstacle if no batch query gives the rows of the job.
func (v *verifier) checkBatchForm() error {
	switch {
	case v.info.Continued:
		return unsupported("it has continued after a change, so its older rows come from an earlier query and from " +
			"records that cannot be replayed; the views that read its table can still be compared with it")
	case v.Plan.TTL > 0:
		return unsupported("its job forgets state after a time to live of %v", v.Plan.TTL)
	case v.behavior.Obstacle != "":
		return unsupported("%s", v.behavior.Obstacle)
	}
	return nil
}

// open reads the view's definition and the positions of its inputs.
func (v *verifier) open(ctx context.Context) (err error) {
	name := v.Name
	if v.stored, err = v.checker.readVersion(ctx, TableVersion{Name: name, Version: v.Version}); err != nil {
		return err
	}
	snap, record := v.stored.snapshot, v.stored.record
	v.Version, v.schema = snap.Version(), snap.Schema()
	v.from = fromVersion(name, v.Version)
	if v.info, err = lake.MaterializedInfo(name, snap); err != nil {
		return err
	}
	if v.Definition, err = v.plannedDefinition(ctx, name); err != nil {
		return obstacle{err}
	}
	switch {
	case v.View.Node == nil:
		return unsupported("it is refreshed in full by a batch query, which records no input positions")
	case record == nil:
		return cannot("its job has not committed a result yet")
	}
	v.behavior = replay.Examine(v.View.Node)
	if v.View.Node.Op.(plan.Materialize).Fingerprint != v.info.Fingerprint &&
		migrate.MayHaveOtherValues(v.info.Definition) {
		v.behavior.Doubt = cmp.Or(v.behavior.Doubt, "its job runs a stored plan that its definition no longer gives")
	}
	if v.watermark = math.MinInt64 / 2; record.Watermark != nil {
		v.watermark = max(v.watermark, *record.Watermark)
	}
	return nil
}

// fromVersion returns a version of a table as an item of FROM.
func fromVersion(name string, version int64) string {
	table := syntax.Print(&syntax.TableName{Name: external.TableName(name)}, syntax.DuckDB)
	return fmt.Sprint(table, " VERSION AS OF ", version)
}

// load reads each input up to its position.
func (v *verifier) load(ctx context.Context) error {
	for _, scan := range v.behavior.Scans {
		table := tableOfScan(scan.Name)
		others := func(name string) bool { return !strings.EqualFold(tableOfScan(name), table) }
		recorded := slices.CompactFunc(v.stored.positionsOf(scan), atSameVersion)
		if _, done := v.followed[table]; done {
			continue
		}
		at := slices.IndexFunc(v.Tables, func(t *streaming.Table) bool { return !others(t.Name) && t.Rows != nil })
		if len(recorded) != 1 || at < 0 || v.inputs[table] != nil {
			return cannot("the job reads %s in %d ways, and one position in it is needed", table, len(recorded))
		}
		in, err := v.read(ctx, v.Tables[at], scan, recorded[0])
		if err != nil && v.snapshots == nil && external.DeltaName(scan) == nil &&
			!replay.Readable(scan.Op.(plan.Scan).Source.Name) {
			return unsupported("%s cannot be read as the job read it: %w", table, err)
		}
		if err != nil {
			return cannot("%s cannot be read as the job read it: %w", table, err)
		}
		if v.inputs[table] = in; in.Skipped > 0 {
			v.Allowed = append(v.Allowed, fmt.Sprintf("%d bad records in %s", in.Skipped, table))
		}
		if in.Deletes > 0 && v.behavior.Waits {
			v.behavior.Doubt = cmp.Or(v.behavior.Doubt, "when a delete in "+table+" took effect depends on the watermark")
		}
	}
	return nil
}

// tableOfScan returns the name of the table that a scan of a job reads.
func tableOfScan(name string) string { return strings.ToLower(streaming.TableOfScan(name)) }

// splitsOf never returns nil, which would stand for the end of the input.
func splitsOf(position view.Input) []dataflow.SplitState {
	splits := []dataflow.SplitState{}
	for _, split := range position.Splits {
		splits = append(splits, dataflow.SplitState{Split: split.Name, Position: split.Position})
	}
	return splits
}

func overridesOf(position view.Input) (all []dataflow.Override) {
	for _, o := range position.Overrides {
		at := dataflow.Skip{Split: o.Split, Offset: o.Offset}
		all = append(all, dataflow.Override{Skip: at, Record: o.Record, Patch: o.Patch})
	}
	return all
}

func (v *verifier) read(
	ctx context.Context, t *streaming.Table, scan *plan.Node, position view.Input,
) (*external.Input, error) {
	name := external.DeltaName(scan)
	if v.snapshots != nil && replay.Captures(scan) {
		return v.readSnapshot(ctx, t, scan)
	}
	if name == nil {
		if n := len(position.Overrides); n > 0 {
			v.Allowed = append(v.Allowed, fmt.Sprintf("%d skipped or corrected records in %s", n, t.Name))
		}
		source := replay.Source{Scan: scan, Until: splitsOf(position), Overrides: overridesOf(position)}
		source.WholeHistory = v.audits
		if v.since != nil {
			source.From = splitsOf(v.since.positionsOf(scan)[0]) // it has the same inputs
		}
		return v.checker.loader.Read(ctx, t, source, true)
	}
	at, whole := versionOf(position)
	if !whole {
		return nil, errors.New("the view reflects only a part of one of its commits: verify another version")
	}
	instead := v.replaced[at.id]
	at.Name, at.Version = scan.Op.(plan.Scan).Source.Options["table"][0], max(at.Version, instead.version)
	in, id, err := v.checker.loader.Delta(ctx, t, name, at.Version)
	if err != nil {
		if seal, ok := v.sealInPlaceOf(ctx, at); ok {
			at.Version = seal
			in, id, err = v.checker.loader.Delta(ctx, t, name, seal)
		}
	}
	if err != nil {
		return nil, err
	}
	if at.id != "" && at.id != id {
		return nil, errors.New("it was replaced by another table")
	}
	if _, err := v.checker.session.PrepareText(ctx, "FROM "+in.From); err != nil { // which opens the files
		return nil, fmt.Errorf("its version %d may have been vacuumed: %w", at.Version, duck.WithoutLine(err))
	}
	in.From, v.followed[tableOfScan(scan.Name)] = cmp.Or(instead.rows, in.From), at
	return in, nil
}

// A variant is one way in which the job may have computed its result.
type variant struct {
	ducksql.Replay
	records    string // the condition that the records meet which count; "" for all
	withErased bool   // the records of erased people count too
}

// print returns the view's query. The other views of its file are part of it, as they are in the job.
func (v *verifier) print(how variant) (*ducksql.Query, error) {
	how.Now = cmp.Or(v.stored.record.Clock, 1) // without a clock, only columns that are not compared depend on it
	q, _ := v.RowsOf(v.View.Syntax)
	printed, err := v.Definition.Print(q, how.Replay, func(x syntax.Table) (*ducksql.Table, error) {
		if f, ok := x.(*syntax.TableFunc); ok && strings.EqualFold(f.Call.Name.String(), "range") {
			from := "(FROM " + syntax.Print(f.Call, syntax.DuckDB) + " AS r(id))"
			return &ducksql.Table{From: from, Columns: []column.Field{column.Col("id", column.Of(column.KindLong))}}, nil
		}
		for _, other := range v.Views {
			if matview.NamesTable(x, other.Name) && other.Syntax.Schedule == nil {
				q, _ := v.RowsOf(other.Syntax)
				return &ducksql.Table{View: q}, nil
			}
		}
		for _, t := range v.Tables {
			if !matview.NamesTable(x, t.Name) || t.Rows == nil {
				continue
			}
			in := v.inputs[strings.ToLower(t.Name)]
			if in == nil { // the optimizer has found that none of its rows matter
				in = &external.Input{Table: t, From: "(SELECT 1 WHERE false)", Schema: new(deltalake.Schema)}
			}
			if how.withErased && in.WithErased != "" {
				in = new(*in)
				in.From = in.WithErased
			}
			return in.Rows(cmp.Or(how.records, "true")), nil
		}
		return nil, fmt.Errorf("%s is no input of the job", syntax.Print(x, syntax.Spark))
	})
	switch {
	case err != nil:
		return nil, cannot("its query has no batch form: %w", err)
	case printed.Volatile != "":
		return nil, unsupported("%s is not deterministic", printed.Volatile)
	}
	return printed, nil
}
