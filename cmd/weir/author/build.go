package author

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/project/jobfile"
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
			if err := cli.ParsePairs("--param", params, opts.Params); err != nil {
				return err
			}
			if source.IsJobFile(args[0]) {
				return buildJobFile(cmd, source.LocalCompiler(cmd, opts.Params), args[0], opts.Out, opts.Sign, asJSON)
			}
			if kind := source.KindOf(args[0]); kind != source.UnknownFile {
				return source.WrongKind(args[0], kind, "the folder of a Go job, a .yaml flow or an SQL job")
			}
			built, err := source.BuildPack(cmd.Context(), cmd.ErrOrStderr(), opts)
			var clash *pack.ClashError
			if asJSON && errors.As(err, &clash) {
				return errors.Join(cli.PrintJSON(cmd.OutOrStdout(), map[string]any{"clashes": clash.Clashes}), cli.ExitError{Code: 1})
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

// buildJobFile makes a pack that is named after its file unless out is given.
func buildJobFile(cmd *cobra.Command, c source.Compiler, file, out, sign string, asJSON bool) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"name", "fix", "static", "weir-source"}, f.Name) {
			err = fmt.Errorf("--%s applies to Go jobs, and %s is %s", f.Name, file, cmp.Or(source.KindOf(file), source.FlowFile).Name)
		}
		if f.Name == "param" && !jobfile.IsSQL(file) {
			err = fmt.Errorf("--param applies to Go jobs and SQL jobs: %s is a flow, which is packed unchanged and gets its parameters from weir run", file)
		}
	})
	if err != nil {
		return err
	}
	out = cmp.Or(out, strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))+pack.Suffix)
	if err := c.Pack(cmd.Context(), file, out, sign); err != nil {
		return err
	}
	if asJSON {
		m, err := pack.Open(out)
		if err != nil {
			return err
		}
		return cli.PrintJSON(cmd.OutOrStdout(), pack.Built{Path: out, Name: m.Name, Kind: m.Kind})
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), out)
	return err
}
