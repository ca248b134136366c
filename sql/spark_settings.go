package sql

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
	"github.com/weirstream/weir/internal/syntax"
)

// sparkSettings are the values that SET has given to Spark's settings, in either dialect.
type sparkSettings map[string]string

// The settings that take effect.
const (
	deltaSetting          = "spark.databricks.delta."
	overwriteModeSetting  = "spark.sql.sources.partitionOverwriteMode"
	substituteSetting     = "spark.sql.variable.substitute"
	autoMergeSetting      = deltaSetting + "schema.autoMerge.enabled"
	retentionCheckSetting = deltaSetting + "retentionDurationCheck.enabled"
	replaceCheckSetting   = deltaSetting + "replaceWhere.constraintCheck.enabled"
	replaceColumnsSetting = deltaSetting + "replaceWhere.dataColumns.enabled"
	lateFeedSetting       = deltaSetting + "changeDataFeed.timestampOutOfRange.enabled"
	userMetadataSetting   = deltaSetting + "commitInfo.userMetadata"
	appIDSetting          = deltaSetting + "write.txnAppId"
	appVersionSetting     = deltaSetting + "write.txnVersion"
	appResetSetting       = deltaSetting + "write.txnVersion.autoReset.enabled"
	propertySettings      = deltaSetting + "properties.defaults."
)

var trueOrFalse = []string{"true", "false"}

// sparkSettingValues lists the values that a setting may have; nil stands for any.
var sparkSettingValues = map[string][]string{
	overwriteModeSetting: {"static", "dynamic"}, autoMergeSetting: trueOrFalse, retentionCheckSetting: trueOrFalse,
	replaceCheckSetting: trueOrFalse, replaceColumnsSetting: trueOrFalse, lateFeedSetting: trueOrFalse,
	userMetadataSetting: nil, appIDSetting: nil, appVersionSetting: nil, appResetSetting: trueOrFalse, substituteSetting: trueOrFalse,

	// These can only confirm what the dialect does.
	"spark.sql.ansi.enabled": {"true"}, "spark.sql.storeAssignmentPolicy": {"ANSI"}, "spark.sql.caseSensitive": {"false"},
	"spark.sql.session.timeZone": {"UTC", "Etc/UTC", "GMT", "+00:00"}, "spark.sql.legacy.timeParserPolicy": {"CORRECTED"},
	"spark.sql.sources.default": {"delta"}, "spark.sql.crossJoin.enabled": {"true"},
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

func (s sparkSettings) set(f *fragment, o *syntax.Option, out Output) error {
	values, known := sparkSettingValues[o.Key]
	switch _, notNumber := strconv.ParseInt(o.Value, 10, 64); {
	case slices.ContainsFunc(sparkTuning, func(prefix string) bool { return strings.HasPrefix(o.Key, prefix) }):
		return out.Done(o.Key+" only tunes Spark, and has no effect here", 0)
	case !known && !strings.HasPrefix(o.Key, propertySettings):
		cure := "remove it, or use DECLARE VARIABLE for a value of your own"
		if near := dataflow.Nearest(o.Key, slices.Sorted(maps.Keys(sparkSettingValues))); near != "" {
			cure = "did you mean " + near + "?"
		}
		return f.errorAt(o.Span, "the setting %s is not supported: %s", o.Key, cure)
	case values != nil && !column.ContainsFold(values, o.Value):
		return f.errorAt(o.Span, "%s can only be %s here, not %q", o.Key, strings.Join(values, " or "), o.Value)
	case o.Key == appVersionSetting && notNumber != nil:
		return f.errorAt(o.Span, "%s must be a whole number, not %q", o.Key, o.Value)
	}
	s[o.Key] = o.Value
	return out.Done(o.Key+" is "+o.Value, 0)
}

func (s sparkSettings) reset(n *syntax.Reset, out Output) error {
	maps.DeleteFunc(s, func(key, _ string) bool { return n.Key == "" || key == n.Key })
	return out.Done("done", 0)
}

func (s sparkSettings) is(key, value string) bool { return strings.EqualFold(s[key], value) }

var substitution = regexp.MustCompile(`\$\{\S+?\}`)

// checkSubstitutions refuses a statement in which Spark would replace ${name} before it parses the text.
func (s sparkSettings) checkSubstitutions(f *fragment, statement syntax.Statement) error {
	switch statement.(type) {
	case *syntax.DeclareTable, *syntax.RefreshView, *syntax.CreateFunction: // which Spark does not have
		return nil
	}
	text := syntax.WithoutComments(f.src, f.grammar())
	if found := substitution.FindString(text); found != "" && f.spark && !s.is(substituteSetting, "false") {
		return f.errorAt(syntax.Span{From: max(0, strings.Index(f.src, found))},
			"%.60s is not substituted: write :NAME outside of quotes and pass --param NAME=VALUE, or SET %s = false if it is text", found, substituteSetting)
	}
	return nil
}

// properties returns the default properties of a new table.
func (s sparkSettings) properties() map[string]string {
	all := map[string]string{}
	for key, value := range s {
		if name, ok := strings.CutPrefix(key, propertySettings); ok {
			all["delta."+name] = value
		}
	}
	return all
}

// idempotent runs a statement that writes rows, under the transaction identifier that the settings give it.
func (s sparkSettings) idempotent(ctx context.Context, write func(context.Context) error) error {
	if s[appIDSetting] == "" && s[appVersionSetting] == "" {
		return write(ctx)
	}
	version, err := strconv.ParseInt(s[appVersionSetting], 10, 64)
	if err != nil || s[appIDSetting] == "" {
		return fmt.Errorf("%s and %s belong together: set both, or reset both", appIDSetting, appVersionSetting)
	}
	err = write(deltalake.Once(ctx, s[appIDSetting], version))
	if err == nil && s.is(appResetSetting, "true") {
		delete(s, appVersionSetting)
	}
	return err
}
