package web

import (
	"io"
	"net/http"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
)

// folderOperations are those for the bundles and the sources of DAGs.
func (a dagAPI) folderOperations() []operation {
	return []operation{
		{name: "DAGBundle", route: "GET /dag-bundles/{hash}", role: token.Viewer, viewer: everything, fails: []api.Code{api.InvalidRequest}, handler: plain(a.bundle),
			summary: "Find out whether the archive of a DAG folder is stored"},
		{name: "UploadDAGBundle", route: "PUT /dag-bundles/{hash}", role: token.Submitter, maxBytes: bundle.MaxArchiveBytes, handler: withStream(a.uploadBundle),
			summary: "Store the archive of a DAG folder"},
		{name: "DAGSources", route: "GET /dag-sources", role: token.Viewer, viewer: everything, handler: plain(a.sources),
			summary: "List all DAGs with the folders and files that they come from"},
		{name: "RetireDAG", route: "POST /dags/{dag}/retire", role: token.Submitter, handler: plain(a.retire),
			summary: "Stop scheduling a DAG until it is submitted again, and keep its history"},
	}
}

func (a dagAPI) bundle(r *http.Request) (api.DAGBundle, error) {
	stored, err := a.c.Scheduler.DAGFolders().HasBundle(r.Context(), r.PathValue("hash"))
	return api.DAGBundle{Stored: stored}, err
}

func (a dagAPI) uploadBundle(r *http.Request, archive io.Reader) (empty, error) {
	return empty{}, a.c.Scheduler.DAGFolders().PutBundle(r.Context(), r.PathValue("hash"), archive)
}

func (a dagAPI) sources(*http.Request) (api.DAGSources, error) {
	all := []api.DAGSource{}
	a.c.Book().Look(func(s *book.State) {
		for _, name := range s.Names() {
			d := s.Definitions[s.DAGs[name].Definition]
			all = append(all, api.DAGSource{DAG: name, Source: d.Source, File: d.SourceFile, Digest: d.SourceDigest, Retired: d.Retired})
		}
	})
	return api.DAGSources{DAGs: all}, nil
}

func (a dagAPI) retire(r *http.Request) (empty, error) {
	return empty{}, a.c.Scheduler.DAGFolders().Retire(r.Context(), r.PathValue("dag"))
}
