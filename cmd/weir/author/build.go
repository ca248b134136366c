package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/taskmanager/pack"
)

func buildCommand() *cobra.Command {
	var opts pack.BuildOptions
	var params []string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "build FOLDER | FLOW.yaml | JOB.sql", Short: "Build a Go job, a flow or an SQL job into a pack (.wj)",
		Args: cobra.ExactArgs(1),
		Long: `Compiles the Go package in FOLDER into a plugin for this weir executable, loads it once in a
separate process as a check, and writes a pack. The package must export Build(*stream.Graph) error.
It may be in its own module with its own dependencies.

Go cannot load a plugin that links a different version of a module than weir does. Each such
conflict is printed on one line. --fix pins those modules to weir's versions without changing the
job's go.mod. If the job does not build with them, --fix makes a static pack and says so.

A static pack holds the job and a worker as one executable. It runs as a separate process and does
not depend on a particular build of weir.

A flow is packed unchanged, and an SQL job with its plan. That is useful for programs that upload
packs, and for clusters that run only signed packs.`,
		Example: `  weir build ./shop -o shop.wj
  weir build ./shop --fix
  weir build orders.yaml --sign release.key`,
		RunE: func(cmd *cobra.Command, args []string) error {
			opts.Dir, opts.Params = args[0], map[string]string{}
			if err := parsePairs("--param", params, opts.Params); err != nil {
				return err
			}
			if isJobFile(args[0]) {
				return localCompiler(cmd, opts.Params).build(cmd, args[0], opts.Out, opts.Sign, asJSON)
			}
			if kind := kindOfFile(args[0]); kind != unknownFile {
				return wrongKindError{args[0], kind, "the folder of a Go job, a .yaml flow or an SQL job"}
			}
			built, err := buildPack(cmd.Context(), cmd.ErrOrStderr(), opts)
			var clash *pack.ClashError
			if asJSON && errors.As(err, &clash) {
				return errors.Join(cli.PrintJSON(cmd.OutOrStdout(), map[string]any{"clashes": clash.Clashes}), exitError{1})
			}
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), built)
			}
			fmt.Fprintln(cmd.OutOrStdout(), built.Path)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVarP(&opts.Out, "output", "o", "", "file to write (default NAME.wj)")
	f.StringVar(&opts.Name, "name", "", "default pipeline name (default: the package's name)")
	f.BoolVar(&opts.Fix, "fix", false, "pin conflicting modules to the versions in this weir executable")
	f.BoolVar(&opts.Static, "static", false, "build a static pack, which holds the job and a worker as one executable")
	f.StringVar(&opts.Sign, "sign", "", "sign the pack with the private key in this file, created by weir key new")
	f.StringVar(&opts.WeirSource, "weir-source", "", "path of Weir's source tree (default: the one that the job's go.mod refers to, or the one that contains this executable)")
	f.StringArrayVar(&params, "param", nil, "parameter for the trial call of Build or the plan of an SQL job, as KEY=VALUE, if the job requires one; may be repeated")
	f.BoolVar(&asJSON, "json", false, "print the result as JSON")
	target.AddLakeFlags(cmd)
	return cmd
}

// buildPack builds a pack for this very weir and tells what it does on said.
func buildPack(ctx context.Context, said io.Writer, opts pack.BuildOptions) (*pack.Built, error) {
	apart, err := runPlugin()
	if err != nil {
		return nil, err
	}
	opts.Apart = apart
	p := cli.NewProgress(said, 0)
	opts.Step = func(step string) { p.Show(time.Now(), fmt.Sprintf("building %s: %s", opts.Dir, step)) }
	opts.Compiling = slowBuild(p, opts.Dir, time.Now)
	built, err := pack.Build(ctx, opts)
	p.Wipe()
	if err != nil {
		return nil, err
	}
	for _, c := range built.Pinned {
		p.Linef("pinned %s to %s (the job asks for %s)", c.Module, c.Weir, c.Job)
	}
	if built.Fallback != "" {
		p.Linef("%s is a static pack, because no plugin can be made: %s", built.Path, built.Fallback)
	}
	return built, nil
}

// slowBuild returns a pack.BuildOptions.Compiling that reports progress every few seconds.
// A build that only compiles a changed job says nothing.
func slowBuild(p *cli.Progress, dir string, now func() time.Time) func(compiled, linked int) {
	const fewPackages, every = 10, 5 * time.Second
	var shown time.Time
	return func(compiled, linked int) {
		if compiled <= fewPackages || now().Sub(shown) < every {
			return
		}
		if shown.IsZero() {
			p.Linef("building %s: only the first build is slow; later builds compile only what changed", dir)
		}
		shown = now()
		p.Show(shown, fmt.Sprintf("building %s: compiled %d of at most %d packages", dir, compiled, linked))
	}
}

// runPlugin returns the command that runs the job of a plugin, given its file.
func runPlugin() ([]string, error) {
	self, err := os.Executable()
	return []string{self, runPluginName}, err
}

const runPluginName = "run-plugin"

func runPluginCommand() *cobra.Command {
	return &cobra.Command{
		Use: runPluginName + " FILE ARGUMENT...", Hidden: true, Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error { return node.RunPlugin(args[0], args[1:]) },
	}
}
