package author

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/taskmanager/pack"
)

func keyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "key", Short: "Manage the keys that sign packs and DAGs",
		Long: `A cluster whose job managers have --signers runs only packs and DAGs that were signed with one of
those keys.`,
		Example: `  weir key new release.key`,
	}
	var format cli.Format
	create := &cobra.Command{
		Use: "new FILE", Short: "Create a signing key and print its public key", Args: cobra.ExactArgs(1),
		Long: `Writes a new private key to FILE, for use with weir build --sign and weir dag submit --sign, and prints
the public key. Pass the public key to the job managers with --signers. Keep FILE private.`,
		Example: `  weir key new release.key`,
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := pack.NewKey(args[0])
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), map[string]string{"public_key": name}, func(w io.Writer) { fmt.Fprintln(w, name) })
		},
	}
	cli.AddFormat(create, &format)
	cmd.AddCommand(create)
	return cmd
}
