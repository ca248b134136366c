package dag

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/source"
)

func submitCommand(c *client.Conn) *cobra.Command {
	s := dagSync{c: c}
	cmd := &cobra.Command{
		Use: "submit FILE... | FOLDER", Short: "Add DAGs to the cluster, or replace them", Args: cobra.MinimumNArgs(1),
		Long: `Submits the DAGs in YAML files or Airflow files (.py), together with the scripts, SQL files and jobs
that they use. An Airflow file is shipped with its whole folder. A DAG replaces an existing one of
the same name, unless that one belongs to a folder of DAGs.

With a folder, the command submits all DAGs in it, and a broken file does not block the others.
Unlike weir dag sync, it leaves DAGs alone whose files are gone.`,
		Example: `  weir dag submit nightly.yaml
  weir dag submit etl.py --airflow 2
  weir dag submit dags/sales/etl.py --folder dags
  weir dag submit dags`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch folder := slices.ContainsFunc(args, source.IsFolder); {
			case folder && (len(args) > 1 || s.reader.Folder != ""):
				return errors.New("a folder is submitted by itself: remove the other arguments and --folder")
			case folder:
				return s.run(cmd.Context(), args[0])
			case s.sync.Source != "":
				return errors.New("--source names a folder of DAGs: remove it, or submit the folder")
			}
			var names []string
			for _, path := range args {
				some, err := s.submitFile(cmd.Context(), path)
				if err != nil {
					return err
				}
				names = append(names, some...)
			}
			return c.Print(map[string][]string{"dags": names}, func(w io.Writer) { fmt.Fprintln(w, strings.Join(names, "\n")) })
		},
	}
	s.reader.AddFlags(cmd)
	s.flags(cmd)
	return cmd
}

// submitFile submits the DAGs of one file, and returns their names.
func (s *dagSync) submitFile(ctx context.Context, path string) (names []string, err error) {
	session, done, err := deploy.From(ctx, s.c, path, nil)
	if err != nil {
		return nil, err
	}
	defer done()
	all, b, err := session.ReadDAGs(ctx, &s.reader, path)
	if err == nil && !s.sync.Replace {
		err = deploy.RefuseSynced(ctx, s.c, path, all)
	}
	for i := 0; err == nil && i < len(all); i++ {
		names = append(names, all[i].Name)
		err = session.SubmitDAG(ctx, s.reader.Cmd.ErrOrStderr(), &all[i], b, filepath.Dir(path), s.keyFile)
	}
	return names, err
}
