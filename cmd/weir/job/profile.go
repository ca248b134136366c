package job

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/control"
)

// A profileFile is a profile that weir profile has written.
type profileFile struct {
	Node   string `json:"node"`
	Kind   string `json:"kind"`
	Shared bool   `json:"shared"` // it is of the task manager's process
	File   string `json:"file"`
}

func profileCommand(c *client.Conn) *cobra.Command {
	var req api.ProfileRequest
	var dir string
	cmd := &cobra.Command{
		Use: "profile JOB", Short: "Fetch CPU, heap and goroutine profiles of a running job", Args: cobra.ExactArgs(1),
		Long: `Profiles the job's worker process on every node, and writes one file for each node and kind, which
go tool pprof opens. It needs the operator role, and it is recorded in the audit log.

A flow has no worker process, and a Go job under weir dev may have none. The profiles are then those
of the task manager's process, and include its other jobs.`,
		Example: `  weir profile orders
  weir profile orders --kind cpu --duration 30s --node tm1 --dir profiles`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("duration") {
				req.Duration = 0
			} else if req.Duration == 0 {
				return errors.New("--duration 0s: want a duration above 0")
			}
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return fmt.Errorf("--dir: %w", err)
			}
			if err := unix.Access(dir, unix.W_OK); err != nil { // before the user has waited for nothing
				return fmt.Errorf("--dir %s: %w", dir, err)
			}
			var got api.Profiles
			if err := c.During("profiling "+args[0], func() (err error) {
				got, err = c.API.Profile(cmd.Context(), args[0], req)
				return err
			}); err != nil {
				return err
			}
			files, err := writeProfiles(dir, got, time.Now())
			return errors.Join(c.Print(files, func(w io.Writer) { printProfiles(w, files) }), err, got.Err())
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&req.Kinds, "kind", control.ProfileKinds(), "kinds of profiles to take")
	f.DurationVar(&req.Duration, "duration", api.DefaultProfileDuration, "how long the CPU profile samples; at most 5m")
	f.StringVar(&req.Node, "node", "", "profile only on the task manager with this name (default: all that run the job)")
	f.StringVar(&dir, "dir", ".", "folder for the files")
	return cmd
}

func writeProfiles(dir string, got api.Profiles, now time.Time) ([]profileFile, error) {
	files := []profileFile{}
	for _, n := range got.Nodes {
		for _, kind := range control.ProfileKinds() {
			profile, ok := n.Profiles[kind]
			if !ok {
				continue
			}
			name := strings.Join([]string{string(got.Pipeline), now.UTC().Format("20060102T150405.000"), n.Node, kind}, "-")
			file := filepath.Join(dir, url.PathEscape(name)+".pprof")
			if err := os.WriteFile(file, profile, 0o644); err != nil {
				return files, err
			}
			files = append(files, profileFile{n.Node, kind, n.Shared, file})
		}
	}
	return files, nil
}

func printProfiles(w io.Writer, files []profileFile) {
	fmt.Fprintln(w, "NODE\tPROCESS\tKIND\tFILE")
	shared := false
	for _, f := range files {
		process := "worker"
		if f.Shared {
			process, shared = "task manager", true
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", f.Node, process, f.Kind, f.File)
	}
	if shared {
		fmt.Fprintln(w, "The job runs in the task manager's process, so these profiles include everything else that runs there.")
	}
}
