package streaming

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// The settings of Flink's that change what an INSERT writes.
const (
	earlyFireSetting = "table.exec.emit.early-fire.enabled"
	notNullSetting   = "table.exec.sink.not-null-enforcer"
)

// ReorderSetting keeps the joins of a file in their written order if it is 'false'. It does not change the plan.
const ReorderSetting = "table.optimizer.join-reorder-enabled"

// SplitSetting keeps DISTINCT in one stage if it is 'false'. It does not change the plan either.
const SplitSetting = "table.optimizer.distinct-agg.split.enabled"

// tuning has the prefixes of the settings of Flink and Spark that do not change a result, by the advice that they get.
var tuning = map[string][]string{
	"": {
		"table.exec.mini-batch.", "table.optimizer.", "table.exec.async-", "table.dynamic-table-options.enabled",
		"table.dml-sync", "table.display.", "table.generated-code.", "table.plan.", "table.exec.uid.", "table.exec.rank.",
		"table.exec.deduplicate.", "table.exec.sink.upsert-materialize", "table.exec.sink.keyed-shuffle",
		"table.exec.source.cdc-events-duplicate", "table.exec.emit.early-fire.delay", "table.exec.spill-compression.",
		"sql-client.", "execution.result-mode", "execution.buffer-timeout", "execution.target", "execution.attached",
		"pipeline.operator-chaining", "pipeline.object-reuse", "pipeline.auto-watermark-interval",
		"pipeline.max-parallelism", "pipeline.time-characteristic", "state.backend", "taskmanager.", "jobmanager.", "rest.",
		"metrics.", "heartbeat.", "high-availability", "yarn.", "kubernetes.", "classloader.", "env.java.",
		"akka.", "pekko.", "cluster.", "web.", "table.planner", "execution.planner", "pipeline.generic-types",
		"execution.savepoint.ignore-unclaimed-state", "execution.detached", "spark.sql.shuffle.partitions",
	},
	": set it with weir run --parallelism": {"parallelism.default", "table.exec.resource.default-parallelism"},
	": set it with weir run -D":            {"restart-strategy"},
	": Weir's connectors are built in":     {"pipeline.jars", "pipeline.classpaths"},
	": checkpoints are configured when the job is started": {
		"execution.checkpointing.", "state.checkpoint", "state.savepoints.",
	},
}

// tuningAdvice reports whether a setting is ignored, and what its warning adds.
func tuningAdvice(key string) (advice string, ignored bool) {
	for advice, prefixes := range tuning {
		if hasPrefix(prefixes...)(&syntax.Option{Key: key}) {
			return advice, true
		}
	}
	return "", false
}

// supportedValues has the settings of Flink's that change results, with the values that Weir can follow.
var supportedValues = map[string][]string{
	earlyFireSetting:                       {"false", "true"},
	notNullSetting:                         {"error", "drop"},
	"execution.runtime-mode":               {"streaming"},
	"execution.type":                       {"streaming"},
	"table.sql-dialect":                    {"default"},
	"table.exec.legacy-cast-behaviour":     {"disabled"},
	"table.exec.sink.type-length-enforcer": {"ignore"},
}

// applyFlink applies one of supportedValues.
func (s *settings) applyFlink(o *syntax.Option) error {
	switch value, supported := strings.ToLower(o.Value), supportedValues[o.Key]; {
	case !slices.Contains(supported, value):
		return fmt.Errorf("only '%s' is supported", strings.Join(supported, "' or '"))
	case o.Key == earlyFireSetting:
		s.earlyFire = value == "true"
	case o.Key == notNullSetting:
		s.dropsNulls = value == "drop"
	}
	return nil
}

// reset accepts RESET where it changes nothing.
func (c *compiler) reset(s *syntax.Reset) {
	_, isSet := c.job.Settings[s.Key]
	if _, ignored := tuningAdvice(s.Key); s.Key == "" || isSet && !ignored && s.Key != nameSetting {
		c.refuse(s, "a setting holds for the whole file: move the statements after RESET to another file")
	}
}
