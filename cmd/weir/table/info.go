package table

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func infoCommand() *cobra.Command {
	var f flags
	cmd := read("info TABLE", "Show the version, protocol, size and properties of a table", &f, func(cmd *cobra.Command, s *deltalake.Snapshot) error {
		info := s.Info()
		w := cmd.OutOrStdout()
		return f.print(w, info, func() error {
			rows := "unknown"
			if info.Rows != nil {
				rows = fmt.Sprint(*info.Rows)
			}
			fmt.Fprintf(w, "version     %d (%s)\nid          %s\nprotocol    reader %d, writer %d\nfeatures    reader %v, writer %v\n",
				info.Version, s.Timestamp().UTC().Format(time.RFC3339), info.ID, info.Protocol[0], info.Protocol[1], info.Features.Reader, info.Features.Writer)
			fmt.Fprintf(w, "files       %d\nbytes       %d\nrows        %s\npartitions  %v\n", info.Files, info.Bytes, rows, info.PartitionColumns)
			for _, k := range slices.Sorted(maps.Keys(info.Properties)) {
				fmt.Fprintf(w, "property    %s = %s\n", k, info.Properties[k])
			}
			for _, k := range slices.Sorted(maps.Keys(info.Txns)) {
				fmt.Fprintf(w, "txn         %s = %d\n", k, info.Txns[k])
			}
			printSchema(w, s.Schema())
			return nil
		})
	})
	cmd.Long = `Shows the version, protocol, features, size, partition columns and properties of a table. It reads
only the transaction log.`
	cmd.Example = `  weir table info lake/orders`
	return cmd
}

func schemaCommand() *cobra.Command {
	var f flags
	cmd := read("schema TABLE", "Show the columns of a table", &f, func(cmd *cobra.Command, s *deltalake.Snapshot) error {
		w := cmd.OutOrStdout()
		return f.print(w, s.Schema(), func() error { printSchema(w, s.Schema()); return nil })
	})
	cmd.Long = `Shows the names and types of a table's columns, at the newest version or an earlier one.`
	cmd.Example = `  weir table schema lake/orders --version 3`
	return cmd
}
