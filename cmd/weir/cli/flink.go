package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/dataflow"
)

// FlinkFlags are the names that flags of ours have on Flink's command line.
var FlinkFlags = map[string]string{
	"fromSavepoint": "restore", "allowNonRestoredState": "allow-non-restored-state", "jobmanager": "job-manager",
}

// FlinkFlag lets flags be called as Flink calls them.
func FlinkFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if ours, ok := FlinkFlags[name]; ok {
		name = ours
	}
	return pflag.NormalizedName(name)
}

// FlinkKeys are the flags that say what keys of Flink's configuration say.
var FlinkKeys = map[string]string{
	"execution.checkpointing.interval":                           "checkpoint-interval",
	"execution.checkpointing.timeout":                            "checkpoint-timeout",
	"execution.checkpointing.min-pause":                          "checkpoint-min-pause",
	"execution.checkpointing.tolerable-failed-checkpoints":       "tolerable-failed-checkpoints",
	"execution.checkpointing.num-retained":                       "retained-checkpoints",
	"state.checkpoints.num-retained":                             "retained-checkpoints",
	"execution.checkpointing.dir":                                "checkpoints",
	"state.checkpoints.dir":                                      "checkpoints",
	"execution.savepoint.path":                                   "restore",
	"execution.state-recovery.path":                              "restore",
	"execution.savepoint.ignore-unclaimed-state":                 "allow-non-restored-state",
	"execution.state-recovery.ignore-unclaimed-state":            "allow-non-restored-state",
	"parallelism.default":                                        "parallelism",
	"pipeline.max-parallelism":                                   "max-parallelism",
	"pipeline.name":                                              "name",
	"restart-strategy":                                           "restart-strategy",
	"restart-strategy.type":                                      "restart-strategy",
	"restart-strategy.fixed-delay.attempts":                      "max-restarts",
	"restart-strategy.fixed-delay.delay":                         "restart-delay",
	"restart-strategy.exponential-delay.initial-backoff":         "restart-delay",
	"restart-strategy.exponential-delay.max-backoff":             "restart-max-delay",
	"restart-strategy.exponential-delay.reset-backoff-threshold": "restart-interval",
	"restart-strategy.failure-rate.delay":                        "restart-delay",
	"restart-strategy.failure-rate.failure-rate-interval":        "restart-interval",
	"restart-strategy.failure-rate.max-failures-per-interval":    "restart-failures",
	"taskmanager.numberOfTaskSlots":                              "slots",
	"taskmanager.memory.managed.size":                            "state-budget",
}

// A flinkConfig is the flag -D of Flink's command line: it sets the flag that says the
// same here.
type flinkConfig struct{ flags *pflag.FlagSet }

// AddFlinkConfig adds the flag -D, which takes keys of Flink's configuration.
func AddFlinkConfig(f *pflag.FlagSet) {
	f.VarP(flinkConfig{f}, "flink", "D", "Flink configuration option as KEY=VALUE, which sets the equivalent flag; may be repeated")
}

func (c flinkConfig) Set(text string) error {
	key, value, ok := strings.Cut(text, "=")
	if !ok {
		return fmt.Errorf("want KEY=VALUE, such as execution.checkpointing.interval=10s")
	}
	var known []string
	for k, name := range FlinkKeys {
		if c.flags.Lookup(name) != nil {
			known = append(known, k)
		}
	}
	if !slices.Contains(known, key) {
		if near := dataflow.Nearest(key, known); near != "" {
			return fmt.Errorf("%s means nothing here: did you mean %s?", key, near)
		}
		return fmt.Errorf("%s means nothing here: --help lists what can be set", key)
	}
	name := FlinkKeys[key]
	if c.flags.Lookup(name).Value.Type() == "duration" {
		value = flinkDuration(value)
	}
	if err := c.flags.Set(name, value); err != nil {
		return fmt.Errorf("--%s: %w", name, err)
	}
	return nil
}

func (c flinkConfig) String() string { return "" }

// Type names the value in the help.
func (c flinkConfig) Type() string { return "KEY=VALUE" }

// flinkDuration writes a duration of Flink's as Go does: "10 min" is 10m, and a number
// alone counts milliseconds.
func flinkDuration(text string) string {
	text = strings.ReplaceAll(text, " ", "")
	digits := strings.TrimRight(text, "abcdefghijklmnopqrstuvwxyz")
	switch unit := text[len(digits):]; unit {
	case "":
		return text + "ms"
	case "min", "minute", "minutes":
		return digits + "m"
	case "sec", "second", "seconds":
		return digits + "s"
	case "hour", "hours":
		return digits + "h"
	}
	return text
}
