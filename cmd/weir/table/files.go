package table

import (
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func filesCommand() *cobra.Command {
	var f flags
	cmd := read("files TABLE", "List the data files of a table", &f, func(cmd *cobra.Command, s *deltalake.Snapshot) error {
		files := s.Files()
		w := cmd.OutOrStdout()
		return f.print(w, files, func() error {
			rows := [][]string{{"path", "bytes", "rows", "deleted"}}
			for _, a := range files {
				n, deleted := "", ""
				if r, ok := a.NumRecords(); ok {
					n = fmt.Sprint(r)
				}
				if a.DeletionVector != nil {
					deleted = fmt.Sprint(a.DeletionVector.Cardinality)
				}
				rows = append(rows, []string{a.Path, fmt.Sprint(a.Size), n, deleted})
			}
			return printGrid(w, rows, math.MaxInt) // paths are copied
		})
	})
	cmd.Long = `Lists the data files that make up a version of a table.`
	cmd.Example = `  weir table files lake/orders`
	return cmd
}
