package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/observed"
)

func lineageCommand() *cobra.Command {
	var q lineageQuery
	var format cli.Format
	var params []string
	cmd := &cobra.Command{
		Use:   "lineage [DATASET | DATASET.COLUMN | JOB]",
		Short: "Show where a dataset or a column comes from and where it goes", Args: cobra.MaximumNArgs(1),
		Long: `Shows the datasets that a table or a topic is computed from (upstream) and those that are computed
from it (downstream), with the job or the task of each step. Given a column, it shows columns.
A job stands for all that it writes. Without an argument, it shows the whole graph.

In the folder of a project, it reads the project's files and needs no cluster. Elsewhere, or with
--job-manager, it shows the projects that were applied to the cluster. What PySpark scripts have
written in the lake is marked as observed.`,
		Example: `  weir lineage gold.revenue
  weir lineage topic:orders.price --downstream
  weir lineage -o openlineage`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				q.name = args[0]
			}
			from, err := findLineage(cmd, params, format == "openlineage")
			if err != nil {
				return err
			}
			return q.print(cmd.OutOrStdout(), format, from)
		},
	}
	cmd.Flags().BoolVar(&q.upstream, "upstream", false, "show only what it is computed from")
	cmd.Flags().BoolVar(&q.downstream, "downstream", false, "show only what is computed from it")
	cmd.Flags().BoolVar(&q.columns, "columns", false, "show a tree for each column")
	cmd.Flags().StringArrayVar(&params, "param", nil, "parameter of the project, as KEY=VALUE; may be repeated")
	cli.AddFormatWith(cmd, &format, "openlineage", "an OpenLineage event on each line")
	target.AddLakeFlags(cmd)
	return cmd
}

// A lineageSource has the projects that a query is about, and the settings that say where their datasets are.
type lineageSource struct {
	projects []api.Project
	scripts  api.Scripts
	settings map[string]string
}

// findLineage reads the project of the working folder, or else asks the cluster. It looks up settings only if places is set.
func findLineage(cmd *cobra.Command, params []string, places bool) (from lineageSource, err error) {
	ctx, t := cmd.Context(), target.Find(cmd, ".")
	if err := t.Err(); err != nil {
		return from, err
	}
	switch {
	case t.Project != nil && !cmd.Flags().Changed("job-manager"):
		from.projects, err = lineageOfFiles(cmd, t, params)
		from.scripts = observed.OrUnreadable(scriptsOfLake(ctx, t))
	case params != nil:
		err = errors.New("--param applies to the files of a project, and this is the lineage of a cluster: run the command in the project's folder, without --job-manager")
	default:
		from, err = lineageOfCluster(ctx, t)
	}
	for _, why := range from.scripts.Unreadable {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the lineage may lack scripts:", why)
	}
	if err == nil && places {
		from.settings, err = placesOf(ctx, t)
	}
	return from, err
}

func lineageOfFiles(cmd *cobra.Command, t *target.Target, params []string) ([]api.Project, error) {
	values := map[string]string{}
	if err := cli.ParsePairs("--param", params, values); err != nil {
		return nil, err
	}
	p, remove, err := source.ProjectReader{Env: t.Env, Params: values, Lake: t.RevealedLake, Secrets: t.SecretsDir(), Stderr: cmd.ErrOrStderr()}.Load(cmd.Context(), t.Project)
	if err != nil {
		return nil, err
	}
	defer remove()
	ofJobs := map[yamlfile.Fault]bool{} // these say nothing about lineage, unlike those of skipped files and statements
	jobs := slices.Clone(p.Jobs)
	for _, d := range p.DAGs {
		jobs = slices.AppendSeq(jobs, maps.Values(d.Jobs))
	}
	for _, j := range jobs {
		if j.Definition != nil {
			for _, w := range j.Definition.Warnings() {
				ofJobs[w] = true
			}
		}
	}
	p.Warnings = slices.DeleteFunc(p.Warnings, func(w yamlfile.Fault) bool { return ofJobs[w] })
	source.PrintWarnings(cmd.ErrOrStderr(), p)
	return []api.Project{{Name: t.Project.Name, Environment: p.Environment.Name, Resources: p.Resources(), Settings: p.Settings}}, nil
}

func connected(ctx context.Context, t *target.Target) (*api.Client, error) {
	rest, err := t.UserClient(0)
	if err != nil {
		return nil, err
	}
	return rest, t.Connect(ctx, rest)
}

func scriptsOfLake(ctx context.Context, t *target.Target) (api.Scripts, error) {
	lake, err := t.RevealedLake(ctx)
	if err != nil {
		return api.Scripts{}, err
	}
	return observed.Read(ctx, lake)
}

func lineageOfCluster(ctx context.Context, t *target.Target) (from lineageSource, err error) {
	rest, err := connected(ctx, t)
	if err != nil {
		return from, err
	}
	all, err := rest.Projects(ctx)
	if err == nil {
		from.projects, from.scripts = all.Projects, observed.OrUnreadable(rest.Scripts(ctx))
	}
	if err == nil && len(all.Projects)+len(from.scripts.Scripts) == 0 {
		err = errors.New("the cluster has no project, and only projects have lineage: run the command in a project's folder, or weir apply one")
	}
	return from, err
}

// placesOf returns the settings that say where the lake and the brokers of a target are.
func placesOf(ctx context.Context, t *target.Target) (map[string]string, error) {
	const lake, servers = "lake.root", ".bootstrap.servers"
	if t.Project != nil && !t.Named {
		dev, devErr := t.Project.Running()
		root, err := t.Lake(ctx)
		if err == nil && !strings.Contains(root, "://") {
			root, err = filepath.Abs(root)
		}
		return map[string]string{lake: root, "connections.kafka.default" + servers: dev.Kafka}, cmp.Or(devErr, err)
	}
	rest, err := connected(ctx, t)
	if err != nil {
		return nil, err
	}
	all, err := rest.Connections(ctx)
	settings := map[string]string{}
	for _, c := range all.Connections {
		if c.Kind == "lake" {
			settings[lake] = c.Root
		} else {
			settings["connections."+c.Kind+"."+c.Name+servers] = c.Servers
		}
	}
	return settings, err
}
