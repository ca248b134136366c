package isolate

import (
	"context"
	"io"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/preview"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
)

// A Preview is a request for one, with what the job manager knows about its caller and the cluster.
type Preview struct {
	api.FlowPreviewRequest
	Access  access.LakeAccess
	Secrets string // their folder
	Project string // the folder of the workspace, if there is one

	Kafka map[string]string // the settings of the Kafka connections, with references in place of secrets

	// These are as in preview.Options.
	Settings         map[string]string
	Programs, Sealed bool
}

// previewTime is how long the sources and the steps of a preview may take.
const previewTime = 9 * time.Second

// Run returns the preview, which it makes in a new process of the command.
func (p *Preview) Run(ctx context.Context, command []string) (result api.FlowPreview, err error) {
	if len(command) == 0 {
		return result, errNoCommand
	}
	child := func(ctx context.Context, stdout io.Writer) (offload.Exit, error) {
		return offload.Exec(ctx, command, request{Preview: p}, stdout)
	}
	err = run(ctx, child, func(m message) error {
		result = *m.Preview
		return nil
	})
	return result, err
}

func (p *Preview) serve(ctx context.Context) *api.FlowPreview {
	ctx, cancel := context.WithTimeout(ctx, previewTime)
	defer cancel()
	around := jobfile.Options{ReadFile: jobfile.FilesWithin(p.Project)}
	lake := func(context.Context) (string, error) { return p.Access.Lake, nil }
	around.Tables = p.Access.Tables(ctx, sqljob.TablesOf(ctx, builtin.Openers(), lake))
	var project *python.Library
	var err error
	if p.Project != "" {
		project, err = python.Find(p.Project)
	}
	result := preview.Run(ctx, p.FlowPreviewRequest, preview.Options{
		Options:  around.In(project).ForFlow(builtin.Connectors()),
		Settings: p.Settings, Secrets: secret.New(p.Secrets), MayRead: p.Access.MayReadDataset,
		MayReveal: func(kind string, values map[string]string) error {
			permit, err := p.Access.Permit(ctx)
			if err != nil {
				return err
			}
			return permit.MayConnect(ctx, kind, values, p.Kafka)
		},
		Programs: p.Programs, Sealed: p.Sealed,
	})
	result.Faults = append(jobfile.Faults(p.File, err), result.Faults...)
	return &result
}
