package dag

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/project/dagfolder"
)

func checkCommand() *cobra.Command {
	var r source.DAGReader
	var format cli.Format
	cmd := &cobra.Command{
		Use: "check FOLDER", Short: "Report which files of a folder of DAGs would run", Args: cobra.ExactArgs(1),
		Long: `Reads a folder as weir dag sync does, and reports for each file whether its DAGs would run, why they
would not, or that it is a helper module or ignored. It imports the Python files, runs no task and
needs no cluster. It fails if a file has an error, or if the folder has no DAG.`,
		Example: `  weir dag check dags
  weir dag check dags --python /opt/airflow/bin/python3 -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			folder, err := r.ReadFolder(cmd.Context(), args[0], "")
			if err != nil {
				return err
			}
			r.Report("warning", folder.Warnings)
			jobs := source.LocalCompiler(cmd, nil)
			for _, f := range folder.With(dagfolder.Runs) {
				for i := range f.DAGs {
					_, err := jobSums(cmd.Context(), jobs, &f.DAGs[i], filepath.Dir(filepath.Join(args[0], f.Path)))
					f.Fail(err)
				}
			}
			if err := format.Print(cmd.OutOrStdout(), folder, func(w io.Writer) { printDAGFolder(w, folder) }); err != nil {
				return err
			}
			switch runs, broken := len(folder.With(dagfolder.Runs)), len(folder.With(dagfolder.Broken)); {
			case broken > 0:
				return fmt.Errorf("%d of %d DAG files would not run", broken, runs+broken)
			case runs == 0:
				return fmt.Errorf("%s has no DAGs: name a folder with Airflow files, or with YAML files that begin with dag: NAME", args[0])
			}
			return nil
		},
	}
	r.AddAirflowFlags(cmd)
	target.AddLakeFlags(cmd)
	cli.AddFormat(cmd, &format)
	return cmd
}

func printDAGFolder(w io.Writer, folder *dagfolder.Folder) {
	reader := ""
	for _, f := range folder.Files {
		switch f.Status {
		case dagfolder.Data:
		case dagfolder.Runs:
			fmt.Fprintf(w, "%-8s %s: %s\n", f.Status, f.Path, strings.Join(f.Names, ", "))
		case dagfolder.Ignored:
			fmt.Fprintf(w, "%-8s %s: %s\n", f.Status, f.Path, f.Reason)
		default:
			fmt.Fprintf(w, "%-8s %s\n", f.Status, f.Path)
			printIndented(w, f.Reason)
		}
		for _, warning := range f.Warnings {
			printIndented(w, "warning: "+warning)
		}
		for _, note := range f.Notes {
			printIndented(w, "note: "+note)
		}
		if filepath.Ext(f.Path) == ".py" && (f.Status == dagfolder.Runs || f.Status == dagfolder.Broken) {
			reader = " (read with the stand-in for Airflow)"
		}
	}
	if folder.Airflow != "" {
		reader = " (read with Airflow " + folder.Airflow + ")"
	}
	count := func(s dagfolder.Status) int { return len(folder.With(s)) }
	fmt.Fprintf(w, "files: %d would run, %d would not, %d helper, %d data, %d ignored%s\n",
		count(dagfolder.Runs), count(dagfolder.Broken), count(dagfolder.Helper), count(dagfolder.Data), count(dagfolder.Ignored), reader)
}

func printIndented(w io.Writer, text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintf(w, "    %s\n", strings.TrimSuffix(line, "\n"))
	}
}
