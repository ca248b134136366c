package api

import (
	"context"
	"encoding/json"
)

// MaxProjectFilesBytes is the largest total size of the files that are stored for one apply.
const MaxProjectFilesBytes = 32 << 20

// ProjectFiles is what an apply has read, so that it can be repeated without the project's folder.
type ProjectFiles struct {
	Files map[string]ProjectFile `json:"files" doc:"By their paths in the project's folder."`

	Params      map[string]string `json:"params,omitempty" doc:"Those of the environment and of the command."`
	Settings    map[string]string `json:"settings,omitempty" doc:"The connections and channels of the environment."`
	OpenLineage string            `json:"openlineage,omitempty"`

	SignedBy  string `json:"signed_by,omitempty" doc:"The name of the key that has signed all other fields."`
	Signature []byte `json:"signature,omitempty"`
}

// A ProjectFile is one of ProjectFiles.
type ProjectFile struct {
	Content    []byte `json:"content"`
	Executable bool   `json:"executable,omitempty"`
}

// SignedBytes returns what the signature covers.
func (f ProjectFiles) SignedBytes() []byte {
	f.SignedBy, f.Signature = "", nil
	text, _ := json.Marshal(f) // it has only strings and bytes
	return append([]byte("project files\x00"), text...)
}

// A ProjectFilesRef names stored ProjectFiles.
type ProjectFilesRef struct {
	Hash string `json:"hash"`
}

// ProjectFilesParams are the parameters of Client.ProjectFiles.
type ProjectFilesParams struct {
	Signed bool `query:"signed" doc:"On a cluster with signers, refuse files that none of them has signed."`
}

// PutProjectFiles stores the files of an apply. Their hash is the value for Project.Files.
func (c *Client) PutProjectFiles(ctx context.Context, project string, f ProjectFiles) (ref ProjectFilesRef, err error) {
	err = c.AcrossLeaders(ctx, func() (err error) {
		ref, err = call[ProjectFilesRef](ctx, c, to("POST", "/projects/{}/files", project).withBody(f))
		return err
	})
	return ref, err
}

// ProjectFiles returns the files that a record of a project names.
func (c *Client) ProjectFiles(ctx context.Context, project, hash string, p ProjectFilesParams) (ProjectFiles, error) {
	ctx = WithCredentials(ctx) // they are fetched to be applied again
	return call[ProjectFiles](ctx, c, to("GET", "/projects/{}/files/{}", project, hash).withQuery(p))
}
