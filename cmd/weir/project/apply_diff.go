package project

import (
	"bytes"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/sql/viewdiff"
)

// diffViews lets weir-sql compute what a plan does to the rows of views. The result is not nil.
func diffViews(cmd *cobra.Command, c *client.Conn, p *project.Project, plan *project.Plan) ([]viewdiff.Result, error) {
	results := []viewdiff.Result{}
	request := viewdiff.Request{
		Views: plan.ChangedViews(), Project: cli.AbsPath(p.Config.Dir), WorkDir: ".",
		Settings: control.SettingsUnder(p.Settings, "connections.kafka."),
	}
	if c.Target.Project != nil {
		request.WorkDir = c.Target.Project.Dir
	}
	in, err := json.Marshal(request)
	if err != nil || request.Views == nil {
		return results, err
	}
	args := append([]string{viewdiff.Arg}, process.SQLFlags(cmd, nil)...)
	for _, flag := range []string{"tls-ca", "secret-file"} { // it works in another folder
		if cmd.Flags().Changed(flag) {
			args = append(args, "--"+flag+"="+cli.AbsPath(cmd.Flag(flag).Value.String()))
		}
	}
	var out bytes.Buffer
	err = c.During("computing the changed views", func() error {
		return process.ExecSQL(cmd.Context(), args, bytes.NewReader(in), &out, cmd.ErrOrStderr())
	})
	if err == nil {
		err = json.Unmarshal(out.Bytes(), &results)
	}
	return results, err
}
