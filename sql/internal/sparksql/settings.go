package sparksql

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Settings are the values that SET has given to Spark's settings, in either dialect.
type Settings map[string]string

// The settings that take effect.
const (
	deltaSetting          = "spark.databricks.delta."
	OverwriteModeSetting  = "spark.sql.sources.partitionOverwriteMode"
	ColumnNamesSetting    = "spark.weir.columnNames"
	substituteSetting     = "spark.sql.variable.substitute"
	AutoMergeSetting      = deltaSetting + "schema.autoMerge.enabled"
	RetentionCheckSetting = deltaSetting + "retentionDurationCheck.enabled"
	ReplaceCheckSetting   = deltaSetting + "replaceWhere.constraintCheck.enabled"
	ReplaceColumnsSetting = deltaSetting + "replaceWhere.dataColumns.enabled"
	LateFeedSetting       = deltaSetting + "changeDataFeed.timestampOutOfRange.enabled"
	UserMetadataSetting   = deltaSetting + "commitInfo.userMetadata"
	AppIDSetting          = deltaSetting + "write.txnAppId"
	AppVersionSetting     = deltaSetting + "write.txnVersion"
	appResetSetting       = deltaSetting + "write.txnVersion.autoReset.enabled"
	propertySettings      = deltaSetting + "properties.defaults."
)

// sparkSettingValues lists the values that a setting may have; nil stands for any.
var sparkSettingValues = map[string][]string{
	OverwriteModeSetting: {"static", "dynamic"}, AutoMergeSetting: sqltext.TrueOrFalse,
	RetentionCheckSetting: sqltext.TrueOrFalse,
	ReplaceCheckSetting:   sqltext.TrueOrFalse, ReplaceColumnsSetting: sqltext.TrueOrFalse,
	LateFeedSetting:     sqltext.TrueOrFalse,
	UserMetadataSetting: nil, AppIDSetting: nil, AppVersionSetting: nil, appResetSetting: sqltext.TrueOrFalse,
	substituteSetting: sqltext.TrueOrFalse, ColumnNamesSetting: {"text", "spark"},

	// The session applies these itself. They are here for suggestions.
	dialect.ANSIKey: nil, dialect.ZoneKey: nil,

	// These can only confirm what the dialect does.
	"spark.sql.storeAssignmentPolicy": {"ANSI"}, "spark.sql.caseSensitive": {"false"},
	"spark.sql.legacy.timeParserPolicy": {"CORRECTED"},
	"spark.sql.sources.default":         {"delta"}, "spark.sql.crossJoin.enabled": {"true"},
	"hive.exec.dynamic.partition": {"true"}, "hive.exec.dynamic.partition.mode": {"nonstrict"},
}

// sparkTuning has the prefixes of the settings that change Spark's speed or file sizes, and no result.
var sparkTuning = []string{
	"spark.sql.shuffle.", "spark.sql.adaptive.", "spark.sql.autoBroadcastJoinThreshold", "spark.sql.broadcastTimeout", "spark.sql.cbo.",
	"spark.sql.codegen.", "spark.sql.join.", "spark.sql.statistics.", "spark.sql.inMemoryColumnarStorage.", "spark.sql.files.max",
	"spark.sql.files.min", "spark.sql.files.openCostInBytes", "spark.sql.optimizer.dynamicPartitionPruning.", "spark.sql.execution.arrow.",
	"spark.sql.parquet.compression.codec", "spark.sql.parquet.filterPushdown", "spark.sql.parquet.enableVectorizedReader",
	"spark.default.parallelism", "spark.databricks.io.cache.", "spark.databricks.adaptive.", "hive.exec.max.dynamic.partitions",
	deltaSetting + "optimize", deltaSetting + "autoCompact.", deltaSetting + "vacuum.parallelDelete.", deltaSetting + "snapshotPartitions",
	deltaSetting + "merge.repartitionBeforeWrite.", deltaSetting + "merge.enableLowShuffle", deltaSetting + "stats.skipping",
}

// Set is SET key = value.
func (s Settings) Set(f *stmt.Fragment, o *syntax.Option, out result.Output) error {
	values, known := sparkSettingValues[o.Key]
	switch _, notNumber := strconv.ParseInt(o.Value, 10, 64); {
	case slices.ContainsFunc(sparkTuning, func(prefix string) bool { return strings.HasPrefix(o.Key, prefix) }):
		return out.Done(o.Key+" only tunes Spark, and has no effect here", 0)
	case !known && !strings.HasPrefix(o.Key, propertySettings):
		cure := "remove it, or use DECLARE VARIABLE for a value of your own"
		if near := dataflow.Nearest(o.Key, slices.Sorted(maps.Keys(sparkSettingValues))); near != "" {
			cure = "did you mean " + near + "?"
		}
		return f.ErrorAt(o.Span, "the setting %s is not supported: %s", o.Key, cure)
	case values != nil && !column.ContainsFold(values, o.Value):
		return f.ErrorAt(o.Span, "%s can only be %s here, not %q", o.Key, strings.Join(values, " or "), o.Value)
	case o.Key == AppVersionSetting && notNumber != nil:
		return f.ErrorAt(o.Span, "%s must be a whole number, not %q", o.Key, o.Value)
	}
	s[o.Key] = o.Value
	return out.Done(o.Key+" is "+o.Value, 0)
}

// Reset is RESET, of one setting or of all.
func (s Settings) Reset(n *syntax.Reset, out result.Output) error {
	maps.DeleteFunc(s, func(key, _ string) bool { return n.Key == "" || key == n.Key })
	return out.Done("done", 0)
}

// Is reports whether SET has given a setting a value, in any letter case.
func (s Settings) Is(key, value string) bool { return strings.EqualFold(s[key], value) }

var substitution = regexp.MustCompile(`\$\{\S+?\}`)

// CheckSubstitutions refuses a statement in which Spark would replace ${name} before it parses the text.
func (s Settings) CheckSubstitutions(f *stmt.Fragment, statement syntax.Statement) error {
	switch statement.(type) {
	case *syntax.DeclareTable, *syntax.RefreshView, *syntax.CreateFunction: // which Spark does not have
		return nil
	}
	text := syntax.WithoutComments(f.Src, f.Grammar())
	if found := substitution.FindString(text); found != "" && f.Spark && !s.Is(substituteSetting, "false") {
		return f.ErrorAt(syntax.Span{From: max(0, strings.Index(f.Src, found))},
			"%.60s is not substituted: write :NAME outside of quotes and pass --param NAME=VALUE, or SET %s = false if it is text", found, substituteSetting)
	}
	return nil
}

// Properties returns the default properties of a new table.
func (s Settings) Properties() map[string]string {
	all := map[string]string{}
	for key, value := range s {
		if name, ok := strings.CutPrefix(key, propertySettings); ok {
			all["delta."+name] = value
		}
	}
	return all
}

// Idempotent runs a statement that writes rows, under the transaction identifier that the settings give it.
func (s Settings) Idempotent(ctx context.Context, write func(context.Context) error) error {
	if s[AppIDSetting] == "" && s[AppVersionSetting] == "" {
		return write(ctx)
	}
	version, err := strconv.ParseInt(s[AppVersionSetting], 10, 64)
	if err != nil || s[AppIDSetting] == "" {
		return fmt.Errorf("%s and %s belong together: set both, or reset both", AppIDSetting, AppVersionSetting)
	}
	err = write(deltalake.Once(ctx, s[AppIDSetting], version))
	if err == nil && s.Is(appResetSetting, "true") {
		delete(s, AppVersionSetting)
	}
	return err
}
