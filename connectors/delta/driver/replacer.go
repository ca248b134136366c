package driver

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

const (
	// replaceOption has the last epoch of the jobs whose rows the sink replaces.
	replaceOption = "replace_after"
	// watermarkOption has the watermark of those rows, if it is known.
	watermarkOption = "replace_watermark"
	rebuildsDir     = "_weir_rebuild/"
)

// Replacing reports whether an operator is a Delta sink that is to replace the rows of its table, and returns the last
// epoch of the jobs that wrote these.
func Replacing(op *dataflow.Operator) (after dataflow.Epoch, ok bool) {
	if op == nil || op.Kind != dataflow.KindSink || op.Connector == nil || op.Connector.Kind != delta.Kind {
		return 0, false
	}
	n, err := strconv.ParseUint(op.Connector.Options[replaceOption], 10, 64)
	return dataflow.Epoch(n), err == nil
}

// Replaces reports whether a graph has a sink that is Replacing.
func Replaces(g *dataflow.Graph) bool {
	return slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		_, ok := Replacing(&op)
		return ok
	})
}

// StartReplacing returns the declaration of a Delta sink whose rows replace those of its table when its sources have
// caught up. Its job must start without state, and all its epochs must be later than after.
func StartReplacing(c dataflow.Connector, after dataflow.Epoch) *dataflow.Connector {
	c.Options = maps.Clone(c.Options)
	c.Options[replaceOption], c.Options[spi.ProgressOption] = strconv.FormatUint(uint64(after), 10), "true"
	return &c
}

// SetOldWatermark gives a result of StartReplacing the watermark of the rows that it replaces. Without one, the sink
// waits for the idle timeouts of its sources.
func SetOldWatermark(c *dataflow.Connector, watermark int64) {
	c.Options[watermarkOption] = strconv.FormatInt(watermark, 10)
}

// OldWatermark returns what SetOldWatermark has set, or else dataflow.MaxTime and false.
func OldWatermark(c *dataflow.Connector) (int64, bool) {
	watermark, err := strconv.ParseInt(c.Options[watermarkOption], 10, 64)
	if err != nil {
		return dataflow.MaxTime, false
	}
	return watermark, true
}

// EndReplacing returns the declaration for a sink that has replaced the rows of its table.
func EndReplacing(c dataflow.Connector) *dataflow.Connector {
	c.Options = maps.Clone(c.Options)
	delete(c.Options, replaceOption)
	delete(c.Options, watermarkOption)
	delete(c.Options, sinceColumnOption)
	delete(c.Options, sinceOption)
	delete(c.Options, spi.ProgressOption)
	return &c
}

// locateTable returns the declaration of a sink whose env has no row type, and the store of its table.
func locateTable(ctx context.Context, open tablestore.Opener, env spi.Env) (*config, deltalake.Store, error) {
	cfg, err := read(env.Connector, env.Settings)
	if err == nil {
		cfg.location, err = Find(ctx, open, string(cfg.path), env.Settings["lake.root"])
	}
	if err != nil {
		return nil, nil, err
	}
	store, err := Sink{Store: open}.store(ctx, cfg)
	return cfg, store, err
}

// CheckReplacing returns why a sink could not replace the rows of its table, or nil. env has no row type.
func CheckReplacing(ctx context.Context, open tablestore.Opener, env spi.Env) error {
	cfg, store, err := locateTable(ctx, open, env)
	if err != nil {
		return err
	}
	head, err := deltalake.ReadHead(ctx, store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	}
	if err != nil {
		return explain(cfg, err)
	}
	for _, property := range []string{"delta.appendOnly", "delta.enableRowTracking"} {
		if strings.EqualFold(head.Metadata.Configuration[property], "true") {
			return fmt.Errorf("the rows of %s cannot be replaced while its property %s is true: set it to false", cfg.path, property)
		}
	}
	return nil
}

// stages reports whether a sink has yet to replace the rows of its table, as far as that was last read.
func (c *config) stages(table *deltalake.Table, env spi.Env) bool {
	if !c.replaces {
		return false
	}
	epoch, _ := table.Latest().TxnVersion(appID(env))
	return epoch <= c.replaceAfter
}

// A replacer is the committer of a sink that rebuilds its table. It commits to a staging log until all sources have
// caught up. One commit then gives the table the files of that log and the number of the epoch, and later epochs go to
// the table. That number is the only record of the replacement, so it happens exactly once.
//
// The writers know nothing of the staging log, which has the table's id and definition.
type replacer struct {
	maintained
	main   *committer
	staged *committer // nil until it is needed
}

// Check implements spi.Committer.
func (r *replacer) Check(ctx context.Context, restored dataflow.Epoch) error {
	if err := r.main.Check(ctx, restored); err != nil || !r.stages() {
		return err
	}
	if err := r.openStaging(ctx); err != nil {
		return explain(r.main.cfg, err)
	}
	return r.staged.checkEpoch(ctx, restored)
}

func (r *replacer) stages() bool { return r.main.cfg.stages(r.main.table, r.main.env) }

// Commit implements spi.Committer.
func (r *replacer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	if r.stages() {
		if _, err := r.main.table.Refresh(ctx); err != nil { // an earlier try may have replaced the rows
			return "", explain(r.main.cfg, err)
		}
	}
	if !r.stages() {
		return r.main.Commit(ctx, epoch, handles)
	}
	if err := r.openStaging(ctx); err != nil {
		return "", explain(r.main.cfg, err)
	}
	if _, err := r.staged.Commit(ctx, epoch, handles); err != nil {
		return "", err
	}
	if caughtUp, err := CaughtUp(handles); err != nil || !caughtUp {
		return progress.Staged, err
	}
	old, _ := OldWatermark(&r.main.env.Connector)
	result := WatermarkResult(handles, old)
	if !MayReplace(&r.main.env.Connector, result) {
		return result, nil
	}
	version, err := r.replace(ctx, epoch)
	if err != nil {
		return "", explain(r.main.cfg, err)
	}
	return fmt.Sprintf("version %d", version), nil
}

// stagingLogs returns the folder that has the staging logs of all rebuilds of the sink.
func (r *replacer) stagingLogs() StagingStore {
	sum := sha256.Sum256([]byte(r.main.app))
	return StagingStore{r.main.table.Store(), fmt.Sprintf("%s%x/", rebuildsDir, sum[:8])}
}

// openStaging opens or creates the staging log, and gives it the table's current definition.
func (r *replacer) openStaging(ctx context.Context) error {
	snap := r.main.table.Latest()
	metadata := *snap.Metadata()
	metadata.Configuration = maps.Clone(metadata.Configuration)
	maps.DeleteFunc(metadata.Configuration, func(name, _ string) bool { // these concern the table's own history
		return name == "delta.enableChangeDataFeed" || strings.Contains(strings.ToLower(name), "incommittimestamp")
	})
	if r.staged == nil {
		store := r.stagingLogs()
		store.Dir += fmt.Sprint(r.main.cfg.replaceAfter, "/")
		table, err := openStagingLog(ctx, store, snap.Protocol(), &metadata)
		if err != nil {
			return err
		}
		o := *r.main.opened
		o.table, o.snap = table, table.Latest()
		// It does not compact, because its vacuum would delete the table's files.
		r.staged = &committer{opened: &o, env: r.main.env, app: r.main.app, spec: o.snap.FileSpec()}
		r.staged.upkeep = r.newUpkeep(table, o.cfg, r.main.env, r.main.upkeep.clock)
	}
	have := r.staged.table.Latest()
	if have.Metadata().SchemaString == metadata.SchemaString && maps.Equal(have.Metadata().Configuration, metadata.Configuration) && reflect.DeepEqual(have.Protocol(), snap.Protocol()) {
		return nil
	}
	done, err := r.staged.table.Commit(ctx, deltalake.Commit{Operation: "CHANGE TABLE", Protocol: snap.Protocol(), Metadata: &metadata})
	if err == nil {
		r.staged.spec = done.Snapshot.FileSpec()
	}
	return err
}

// openStagingLog opens a log. If there is none, it writes the first commit itself, because deltalake.Create would make
// another id and other physical names of columns.
func openStagingLog(ctx context.Context, store StagingStore, p *deltalake.Protocol, m *deltalake.Metadata) (*deltalake.Table, error) {
	table, err := deltalake.Open(ctx, store, committerOptions)
	if !errors.Is(err, deltalake.ErrNotFound) {
		return table, err
	}
	var commit strings.Builder
	lines := json.NewEncoder(&commit)
	if err := errors.Join(lines.Encode(map[string]any{"protocol": p}), lines.Encode(map[string]any{"metaData": m})); err != nil {
		return nil, err
	}
	err = store.PutIfAbsent(ctx, fmt.Sprintf("%s%020d.json", deltaLog, 0), []byte(commit.String()))
	if err != nil && !errors.Is(err, deltalake.ErrExists) {
		return nil, err
	}
	return deltalake.Open(ctx, store, committerOptions)
}

// replace gives the table the rows of the staging log, and returns the version that has them.
func (r *replacer) replace(ctx context.Context, epoch dataflow.Epoch) (int64, error) {
	c, old := r.main, r.main.table.Latest()
	staged, err := r.staged.table.Refresh(ctx)
	if err != nil {
		return 0, err
	}
	tx := deltalake.Commit{
		Operation: "WRITE", Parameters: map[string]string{"mode": "Overwrite", "queryId": string(c.env.Pipeline), "epochId": fmt.Sprint(epoch)},
		AppID: c.app, AppVersion: int64(epoch), Base: old, ReadAll: true,
	}
	metadata := *old.Metadata()
	metadata.Configuration = withCoverage(metadata.Configuration, c.env, true)
	if !maps.Equal(metadata.Configuration, old.Metadata().Configuration) {
		tx.Metadata = &metadata
	}
	removed, kept, err := r.replacedFiles(ctx, old)
	if err != nil {
		return 0, err
	}
	tx.Adds = kept
	for _, a := range removed {
		tx.Removes = append(tx.Removes, a.Removal(time.UnixMicro(c.env.Now()), true))
	}
	for _, a := range staged.Files() {
		add := *a
		add.DataChange, add.BaseRowID, add.DefaultRowCommitVersion = true, nil, nil
		tx.Adds = append(tx.Adds, &add)
	}
	gone, err := firstMissing(ctx, c.table.Store(), tx.Adds)
	if err != nil {
		return 0, err
	}
	if gone != "" {
		return 0, fmt.Errorf("the rebuilt rows in %s were vacuumed before they replaced the old ones: cancel the job, and rebuild the table again: %w", gone, spi.ErrStop)
	}
	failpoint.Hit(failpoint.DeltaBeforePut, failpoint.Int("epoch", int64(epoch)))
	done, err := c.table.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	failpoint.Hit(failpoint.DeltaAfterPut, failpoint.Int("epoch", int64(epoch)))
	Announce(ctx, c.env.Operator, c.cfg.location, c.table)
	c.mine, r.staged = epoch, nil
	if tx.Metadata != nil {
		c.spec = done.Snapshot.FileSpec()
	}
	c.upkeep.log.Committed()
	r.stagingLogs().DiscardLog(r.tasks, c.cfg.path.String())
	return done.Version, nil
}
