package process

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/taskmanager/pack"
)

// number is the release that this source is, or will become. CHANGELOG.md lists the releases, and deploy/dist.sh
// reads this line.
const number = "0.5.0"

// VersionCommand is weir version.
func VersionCommand() *cobra.Command {
	var output cli.Format
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version, commit and toolchain", Args: cobra.NoArgs,
		Long:    `Prints the version of this executable, the Go version that built it, and its platform.`,
		Example: `  weir version`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output == "json" {
				return cli.PrintJSON(cmd.OutOrStdout(), map[string]string{
					"release": number, "version": Version(), "commit": commit(),
					"go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
				})
			}
			// The number comes last, because scripts read the other fields by their position.
			fmt.Fprintf(cmd.OutOrStdout(), "weir %s %s %s/%s release %s\n",
				Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH, number)
			return nil
		},
	}
	cli.AddFormat(cmd, &output)
	return cmd
}

// Release is the version of a release archive, or empty. main sets it before any command runs.
var Release string

// Version returns the version this binary was released or installed as, or the commit that
// it was built from.
func Version() string {
	if Release != "" {
		return Release
	}
	if info, ok := debug.ReadBuildInfo(); ok && pack.Release(info) != "" {
		return pack.Release(info)
	}
	return commit()
}

// commit returns the commit this binary was built from, "unknown" outside a
// checkout; "+" marks one with changes.
func commit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	rev, dirty := "unknown", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision" && len(s.Value) >= 12:
			rev = s.Value[:12]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "+"
		}
	}
	return rev + dirty
}
