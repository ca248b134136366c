package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/cmd/weir/cli/clitest"
)

var connectionSettings = []entry{
	{"kafka", "a Kafka client property, such as `bootstrap.servers` or `security.protocol`. `--kafka` sets `bootstrap.servers` of the connection `default`. See [Kafka](../connectors/kafka.md)."},
	{"postgres", "a connection parameter, such as `host`, `dbname`, `user` or `password`. See [PostgreSQL](../connectors/databases.md)."},
	{"mysql", "a connection parameter, such as `host`, `database`, `user` or `password`. See [MySQL](../connectors/databases.md)."},
}

var alertSettings = []entry{
	{"webhook", "a URL that receives each alert as JSON."},
	{"slack", "the URL of a Slack incoming webhook."},
	{"pagerduty", "an integration key of PagerDuty's Events API v2."},
	{"mail", "an SMTP URL, such as `smtp://USER:PASSWORD@HOST:587?from=weir@example.com&to=ops@example.com`."},
}

var tracingVariables = []entry{
	{"OTEL_EXPORTER_OTLP_ENDPOINT", "the URL of an OpenTelemetry collector, such as `http://HOST:4318`. The leading job manager sends it a span for each checkpoint and each start of a job."},
	{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "the full URL for traces. It overrides `OTEL_EXPORTER_OTLP_ENDPOINT`."},
	{"OTEL_EXPORTER_OTLP_HEADERS", "headers for the collector, as `KEY=VALUE` pairs separated by commas."},
	{"OTEL_SERVICE_NAME", "the service name in the spans."},
}

// otherVariables are the WEIR_ variables that neither set a flag nor are given to tasks.
var otherVariables = []entry{
	{"WEIR_BULK WEIR_FAILPOINT WEIR_FAILPOINT_LOG WEIR_FAILPOINT_STOPS WEIR_FAILPOINT_HISTORY WEIR_GUARD_OFF WEIR_SKEW WEIR_SPEAKS WEIR_SPOIL_EPOCHS",
		"inject faults for Weir's own tests. Never set them in production."},
	{"WEIR_AUDITED_CHECKPOINTS", "is set by the cluster, for the process that audits a view."},
	{"WEIR_PYTHON_CACHE WEIR_PYTHON_INTERPRETER WEIR_PYTHON_TIMEOUT", "say where and how long [Python functions](python.md) run."},
	{"WEIR_FLINK_MANAGED WEIR_FLINK_SLOTS WEIR_FLINK_RECORD", "configure the Apache Flink with which Weir's own tests and benchmarks compare it."},
}

// variablePrefixes are literals that the code uses to match several variables.
var variablePrefixes = []string{"WEIR_SECRET", "WEIR_TLS"}

// Every WEIR_ variable in the code is on one of the reference pages.
func TestReferenceVariables(t *testing.T) {
	t.Parallel()
	inCode := findInSource(t, "", `"(WEIR_[A-Z_]*[A-Z])["=]`)
	documented := slices.Concat(namesOf(otherVariables, taskEnvironment), internalTaskVariables, variablePrefixes)
	for _, c := range allCommands(t).All() {
		for _, f := range c.Flags {
			if f.Variable != "" { // the code derives its name
				inCode, documented = append(inCode, f.Variable), append(documented, f.Variable)
			}
		}
	}
	checkDocumented(t, "taskEnvironment or otherVariables", inCode, documented)
}

func TestReferenceConfiguration(t *testing.T) {
	t.Parallel()
	checkDocumented(t, "connectionSettings", findInSource(t, "connectors/", `"connections\.(\w+)\."`), namesOf(connectionSettings))
	checkDocumented(t, "alertSettings", findInSource(t, "schedule/alert/", `"(\w+)": new[A-Z]`), namesOf(alertSettings))
	checkDocumented(t, "tracingVariables", findInSource(t, "cmd/", `"(OTEL_\w+)"`), namesOf(tracingVariables))

	p := newReferencePage("Configuration")
	p.Prose("A job names its connections and tables, and the cluster's configuration says where they are. This page lists " +
		"the keys of configuration files, the cluster settings and the environment variables. The [command reference](commands.md) " +
		"lists all flags, including those of `weir dev`, which reads no configuration file " +
		"and takes only `--secret-file` from the environment.")
	describeConfigurationFiles(p)

	clients := map[string][]string{} // commands by variable
	for _, c := range allCommands(t).All() {
		if !slices.ContainsFunc(c.Flags, func(f clitest.Flag) bool { return f.Variable == "" }) && c.Flag("--secrets") != nil {
			describeNode(p, c)
			continue
		}
		for _, f := range c.Flags {
			if f.Variable != "" {
				top := strings.Join(strings.Fields(c.Path)[:2], " ")
				key := "`" + f.Variable + "` sets `--" + f.Name + "`"
				clients[key] = slices.Compact(append(clients[key], "`"+strings.TrimPrefix(top, "weir ")+"`"))
			}
		}
	}

	p.Block("## Cluster settings")
	p.Prose("Settings are given with `--set KEY=VALUE`, or under the key `set` of a file. Give them to `weir dev`, `weir agent` " +
		"or every job manager; task managers receive them from the job managers. A value may refer to a " +
		"[secret](security.md) as `secret:NAME` or `env:NAME`.\n\nA named connection has one setting for each of its properties.")
	listEntries(p, "connections.NAME.<connection>.<property>", connectionSettings)
	p.Prose("The alerts of [DAGs](dags.md) go to named channels, and a channel may have several destinations.")
	listEntries(p, "alerts.<channel>.NAME", alertSettings)
	p.Item("`alerts.page`: the public URL of the web console, which alerts link to.")
	p.Prose("`files.allow` lists the [folders and URLs](catalog.md#files-outside-the-lake) that the jobs of all users " +
		"may name, with commas between them.")

	p.Block("## Environment variables of client commands")
	p.Prose("These variables set a flag of the listed commands, and of those of their subcommands that have the flag. " +
		"A flag on the command line overrides its variable.")
	for _, key := range slices.Sorted(maps.Keys(clients)) {
		p.Item(key + " of " + strings.Join(clients[key], ", ") + ".")
	}
	p.Prose("`weir topic` also uses the variables for credentials when it asks a cluster for its Kafka.")
	p.Prose("For client commands, `WEIR_JOB_MANAGER` is the address of the REST API. For `weir taskmanager`, it is the address " +
		"at which nodes join. Do not set it for both in the same environment.")

	p.Block("## Other environment variables")
	listEntries(p, "NAME", slices.Concat(tracingVariables, otherVariables))
	p.Prose("[Task variables](task-variables.md) lists the variables that Weir sets for the tasks of DAGs. " +
		"[Delta tables](delta-tables.md) describes the credentials of object stores.")
	checkReferencePage(t, "configuration.md", p)
}

func describeConfigurationFiles(p *clitest.Page) {
	p.Block("## Configuration files")
	p.Prose("Each flag of `weir jobmanager` and `weir taskmanager` is also a key of the YAML file that `--config` or " +
		"`WEIR_CONFIG` names, and an environment variable.")
	p.Code("yaml", `# jobmanager.yaml
dir: /var/lib/weir
join: [jm1:6123, jm2:6123, jm3:6123]
checkpoints: s3://bucket/checkpoints
lake: s3://bucket/lake
set:
  connections.kafka.default.bootstrap.servers: kafka:9092`)
	p.Item("The command line overrides a variable, and a variable overrides the file. For `set`, this applies to each setting separately.")
	p.Item("Under `set`, nested keys are joined with dots, and the items of a list are joined with commas.")
	p.Item("A variable for a list, such as `WEIR_SET`, has one item per line.")
	p.Item("An unknown key is an error. So are `null` as the value of a setting, merge keys (`<<`), custom tags and a second YAML document.")
	p.Item("At startup, a process reports the keys of its file that a variable overrides, and the variables that look like a mistyped key.")
}

// describeNode lists the configuration of a command whose flags can all be set by variables.
func describeNode(p *clitest.Page, c *clitest.Command) {
	p.Block("## " + c.Path)
	dashes := ""
	if c.Flag("--config") == nil {
		dashes = "--"
		p.Prose("`" + c.Path + "` reads no configuration file, but each of its flags is also an environment variable.")
	} else {
		p.Prose("Each item gives the key in the file, which is also the name of the flag, and the environment variable.")
	}
	for _, f := range c.Flags {
		if f.Name != "config" {
			p.Item(flagText("`"+dashes+f.Name+"`, `"+f.Variable+"`", f))
		}
	}
}
