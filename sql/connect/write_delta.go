package connect

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/write"
)

// A deltaWrite has the statement for a table that exists, and that for a new one.
type deltaWrite struct {
	insert   *syntax.Insert
	create   *syntax.CreateTable
	settings sparksql.Settings // that the options override
}

// settingOptions are the options of a write that stand for settings.
var settingOptions = map[string]string{
	"mergeSchema": sparksql.AutoMergeSetting, "partitionOverwriteMode": sparksql.OverwriteModeSetting,
	"userMetadata": sparksql.UserMetadataSetting,
	"txnAppId":     sparksql.AppIDSetting, "txnVersion": sparksql.AppVersionSetting,
}

// writeDelta writes rows to a Delta table in one commit, with the mode, the partitions and the options of m. It creates
// a missing table. The option path is the caller's.
func (r *request) writeDelta(table syntax.Name, rows *frames.Frame, m *wire.Write) error {
	w, err := r.planDeltaWrite(table, rows.Query, m)
	if err := cmp.Or(checkWritable(rows, m), err); err != nil {
		return err
	}
	changes := m.Mode == wire.SaveAppend || m.Mode == wire.SaveOverwrite
	switch found, err := r.findTable(&syntax.TableName{Name: table}); {
	case changes && errors.As(err, new(*catalog.DeniedError)): // The right to modify may be all that the user has.
	case err != nil:
		return err
	case found == nil:
		if err := r.createDelta(w); !errors.Is(err, deltalake.ErrExists) { // unless another writer was faster
			return err
		}
	}
	switch {
	case changes:
		return r.runWithSettings(w.insert, w.settings)
	case m.Mode == wire.SaveIgnore:
		return nil
	case m.Table != nil:
		return wire.Analysisf("TABLE_OR_VIEW_ALREADY_EXISTS", "%s already exists: use the mode append or overwrite", table)
	}
	return wire.Analysisf("DELTA_PATH_EXISTS", "%s already exists: use the mode append or overwrite", table)
}

// createDelta records the transaction identifier of the write, which CREATE TABLE does not take from the settings.
func (r *request) createDelta(w *deltaWrite) error {
	all := r.config.given()
	maps.Copy(all, w.settings)
	return sparksql.Settings(all).Idempotent(r.ctx, func(ctx context.Context) error {
		defer func(outer context.Context) { r.ctx = outer }(r.ctx)
		r.ctx = ctx
		return r.runWithSettings(w.create, w.settings)
	})
}

// runWithSettings runs a statement without a result under some other settings than the session's.
func (r *request) runWithSettings(statement syntax.Statement, settings sparksql.Settings) (err error) {
	defer func() {
		for key := range settings {
			if value, ok := r.config.given()[key]; ok {
				err = cmp.Or(err, r.sql.Set(r.ctx, key, value))
			} else {
				err = cmp.Or(err, r.sql.Reset(key))
			}
		}
	}()
	for key, value := range settings {
		if err := r.sql.Set(r.ctx, key, value); err != nil {
			return wire.Errorf(wire.IllegalArgumentException, "DELTA_ILLEGAL_OPTION", "%s", sqltext.WithoutPosition(err))
		}
	}
	_, err = r.run(statement)
	return err
}

func (r *request) planDeltaWrite(table syntax.Name, rows *syntax.Query, m *wire.Write) (*deltaWrite, error) {
	hint := &syntax.Hint{Name: syntax.Ident{Name: write.EnforceSchemaHint}}
	w := &deltaWrite{settings: sparksql.Settings{}}
	w.insert = &syntax.Insert{
		Table: table, Hints: []*syntax.Hint{hint}, ByName: true, EvolveSchema: m.WithSchemaEvolution, Query: rows,
	}
	w.create = &syntax.CreateTable{Table: table, Using: syntax.Ident{Name: "delta"}, Query: rows}
	for _, name := range m.PartitioningColumns {
		hint.Args = append(hint.Args, &syntax.Option{Key: "partition", Value: name})
		w.create.PartitionBy = append(w.create.PartitionBy, syntax.NewName(name)...)
	}
	for _, name := range m.ClusteringColumns {
		hint.Args = append(hint.Args, &syntax.Option{Key: "cluster", Value: name})
		w.create.ClusterBy = append(w.create.ClusterBy, syntax.NewName(name)...)
	}
	o := newIOOptions(m.Options)
	o.discard("path")
	for _, key := range slices.Sorted(maps.Keys(m.Options)) {
		if strings.HasPrefix(key, "delta.") { // As in Spark, only a new table gets them.
			w.create.Properties = append(w.create.Properties, syntax.Property{Key: key, Value: o.take(key)})
		}
	}
	for option, setting := range settingOptions {
		if value := o.take(option); value != "" {
			w.settings[setting] = value
		}
	}
	if changes, _ := strconv.ParseBool(cmp.Or(o.take("dataChange"), "true")); !changes {
		return nil, wire.Unsupported("the option dataChange", "compact the table with OPTIMIZE")
	}
	_, partial := o["replacewhere"] // An empty condition must not replace everything.
	condition := o.take("replaceWhere")
	newSchema, err := o.flag("overwriteSchema")
	if err := cmp.Or(err, o.refuseRest("writing a Delta table")); err != nil || m.Mode != wire.SaveOverwrite {
		return w, err
	}
	if partial {
		return w, w.replaceWhere(condition, !sparksql.Settings(r.config.given()).Is(sparksql.ReplaceCheckSetting, "false"))
	}
	w.insert.Overwrite = true
	if newSchema {
		hint.Name.Name = write.OverwriteSchemaHint
	}
	return w, nil
}

// replaceWhere limits an overwrite to a condition. With checked, the rows of a new table must satisfy it too.
func (w *deltaWrite) replaceWhere(text string, checked bool) error {
	if w.settings.Is(sparksql.OverwriteModeSetting, "dynamic") {
		return wire.Errorf(wire.IllegalArgumentException, "DELTA_REPLACE_WHERE_WITH_DYNAMIC_PARTITION_OVERWRITE",
			"replaceWhere and a dynamic partitionOverwriteMode exclude each other: remove one")
	}
	condition, err := syntax.ParseExpr(text, syntax.Spark)
	w.insert.ReplaceWhere = condition
	if err != nil || !checked {
		return err
	}
	violated := sqltext.StringNode("a new row violates replaceWhere " + text)
	assert := &syntax.Call{Name: syntax.Name{{Name: "assert_true"}}, Args: []syntax.Expr{condition, violated}}
	w.create.Query = sqltext.SelectAll(&syntax.DerivedTable{Query: w.create.Query})
	w.create.Query.Body.(*syntax.Select).Where = &syntax.Call{
		Name: syntax.Name{{Name: "isnull"}}, Args: []syntax.Expr{assert},
	}
	return nil
}
