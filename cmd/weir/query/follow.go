package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/follow"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
)

// asksToFollow reports whether the arguments of weir sql have the flag --follow.
func asksToFollow(args []string) bool {
	at, end := slices.Index(args, "--follow"), slices.Index(args, "--")
	return at >= 0 && (end < 0 || at < end)
}

// A follower runs a streaming query in this process, as a job whose state is deleted when it ends.
type follower struct {
	files, params, settings []string
	dialect                 string
	target                  *target.Target
}

// FollowCommand is weir sql --follow, whose flags are not those of weir-sql.
func FollowCommand() *cobra.Command {
	var f follower
	cmd := &cobra.Command{
		Use: "weir sql --follow [STATEMENTS]", SilenceUsage: true, SilenceErrors: true, Args: cobra.MaximumNArgs(1),
		Long: `Prints the changes of a streaming query until it is interrupted or its inputs end. The query follows
the definitions that it needs, and may read the tables and views of the lake. It runs in this
process, and needs neither a cluster nor DuckDB. As in Flink, a line begins with +I for an insert,
-U and +U for the rows before and after an update, and -D for a delete.`,
		Example: `  weir sql --follow "SELECT category, count(*) FROM bronze.orders GROUP BY category"
  weir sql --follow -f tables.sql "SELECT * FROM checkouts WHERE price > 100"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			f.target = target.Find(cmd, ".")
			job, err := f.compile(ctx, args, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if len(job.Compiled.Inserts) == 0 {
				_, err = io.WriteString(cmd.OutOrStdout(), job.ExplainPlans())
				return err
			}
			if err := f.checkGrants(ctx, cmd, job); err != nil {
				return err
			}
			if err := f.run(ctx, job); ctx.Err() == nil {
				return err
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.Bool("follow", true, "print the changes of a streaming query")
	flags.StringArrayVarP(&f.files, "file", "f", nil, "file of statements, which come before those on the command line; may be repeated")
	flags.StringArrayVar(&f.params, "param", nil, "value of :NAME and of ${NAME} in options, as NAME=VALUE; may be repeated")
	flags.StringVar(&f.dialect, "dialect", "", "dialect of the statements, unless they set one: spark or flink")
	flags.String("kafka", "", "bootstrap servers of Kafka (default: those of the cluster)")
	flags.StringArrayVar(&f.settings, "set", nil, "setting as KEY=VALUE, such as a property of a named connection; may be repeated")
	target.AddLakeFlags(cmd)
	cli.NameVariables(cmd, "kafka")
	return cmd
}

// A joinedScript is several texts, one after the other.
type joinedScript struct {
	text   []byte
	names  []string
	before []int // how many lines come before each text
}

func (s *joinedScript) add(name, text string) {
	s.names, s.before = append(s.names, name), append(s.before, bytes.Count(s.text, []byte("\n")))
	s.text = append(s.text, text+"\n;\n"...)
}

// locate gives faults the name of their text, and their line there.
func (s *joinedScript) locate(all flow.Faults) flow.Faults {
	for i, f := range all {
		after, _ := slices.BinarySearch(s.before, f.Line)
		all[i].File, all[i].Line = s.names[after-1], f.Line-s.before[after-1]
	}
	return all
}

// compile returns the job of the statements, which have one query or only EXPLAIN statements.
func (f *follower) compile(ctx context.Context, args []string, stderr io.Writer) (*sqljob.Job, error) {
	var script joinedScript
	for _, path := range f.files {
		text, err := charset.ReadFile(path)
		if err != nil {
			return nil, err
		}
		script.add(path, string(text))
	}
	for _, text := range args {
		script.add("query", text)
	}
	o := sqljob.Options{Connectors: builtin.Connectors(), Lake: f.target.RevealedLake, Dialect: f.dialect, Params: map[string]string{}}
	if err := cli.ParsePairs("--param", f.params, o.Params); err != nil {
		return nil, err
	}
	library, project, err := python.ForSession(f.files...)
	if err != nil {
		return nil, err
	}
	o.Library, o.Params = library, f.target.WithParams(project, o.Params)
	if project != nil {
		o.Dialect, o.Session = cmp.Or(o.Dialect, project.Language.JobDialect()), project.Language.Settings
	}
	job, err := sqljob.Compile(ctx, "query", script.text, o)
	if faults, ok := errors.AsType[flow.Faults](err); ok {
		return nil, script.locate(faults)
	}
	if err != nil {
		return nil, err
	}
	for _, w := range script.locate(job.Warnings()) {
		fmt.Fprintf(stderr, "warning: %v\n", w)
	}
	return job, follow.Check(job)
}

// connections returns the settings of the process. It asks the cluster for a Kafka that the job needs and no flag names.
func (f *follower) connections(ctx context.Context, job *sqljob.Job) (map[string]string, error) {
	settings, key := map[string]string{}, source.ServersSetting("default")
	if err := cli.ParsePairs("--set", f.settings, settings); err != nil {
		return nil, err
	}
	if brokers := f.target.BrokersFor(settings); brokers != "" && settings[key] == "" {
		settings[key] = brokers
	}
	ends, err := exec.EndpointsOf(job.Compiled.Plan, builtin.Connectors())
	needsKafka := slices.ContainsFunc(ends.Inputs, func(in spec.NamedInput) bool {
		return in.Options["bootstrap.servers"] == "" && slices.ContainsFunc(in.Datasets(), func(d spec.Dataset) bool {
			return (d.Kind == spec.Topic || d.Kind == spec.TopicPattern) && d.Connection == "default"
		})
	})
	if err != nil || kafka.NamesBrokers("default", settings) || !needsKafka {
		return settings, err
	}
	if settings[key], err = f.target.Kafka(ctx); err != nil {
		return nil, fmt.Errorf("the query reads a topic: name its brokers with --kafka, or a cluster that knows them: %w", err)
	}
	return settings, nil
}

func (f *follower) run(ctx context.Context, job *sqljob.Job) error {
	settings, err := f.connections(ctx, job)
	if err != nil {
		return err
	}
	lake, err := f.target.Lake(ctx)
	if err != nil {
		return err
	}
	return follow.Run(ctx, job, follow.Options{Cluster: node.Options{Lake: lake, Settings: settings, Secrets: secret.New(f.target.SecretsDir())}})
}
