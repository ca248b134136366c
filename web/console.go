package web

import (
	"encoding/json"
	"net/http"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	app "github.com/weirstream/weir/web/console"
)

// OpenAPI returns the description of the API, from which the console's client is generated.
func OpenAPI() (json.RawMessage, error) { return json.Marshal(describe(new(server).operations())) }

// consoleOperations have no name, so the OpenAPI description leaves them out.
func consoleOperations() []operation {
	description := sync.OnceValues(OpenAPI)
	asset := func(w http.ResponseWriter, r *http.Request, _ view) error {
		if !app.ServeAsset(w, r, r.PathValue("file")) {
			return api.Errorf(api.NotFound, "this version of the web console has no such file: load the page again")
		}
		return nil
	}
	return []operation{
		{route: "GET /{$}", role: token.Anyone, handler: text(app.ServePage)},
		{route: "GET /assets/{file}", role: token.Anyone, handler: handler{serve: asset}},
		{route: "GET /openapi.json", role: token.Anyone, handler: plain(func(*http.Request) (json.RawMessage, error) { return description() })},
	}
}
