package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/secret"
)

// LakeSecrets adds --secrets to cmd, and resolves the references in *lake before cmd runs. Errors show the
// references again. Call it before ByVariable, so that it sees the values of variables.
func LakeSecrets(cmd *cobra.Command, lake *string) {
	dir := cmd.Flags().String("secrets", secret.DefaultDir, "folder with one file for each secret that --lake refers to as ${secret:NAME}")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		secrets := secret.New(*dir)
		revealed, err := secrets.Reveal(*lake)
		if err != nil {
			return fmt.Errorf("--lake: %w", err)
		}
		*lake = revealed
		return secrets.HideError(run(cmd, args))
	}
}
