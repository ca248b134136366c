package web

import (
	_ "embed"
	"encoding/json"
	"net/http"
	"strings"
	"sync"

	"github.com/weirstream/weir/cluster/token"
)

//go:embed page.html
var pageHTML string

//go:embed dags.js
var pageDAGs string

//go:embed history.js
var pageHistory string

// page is all in one, so that a browser asks for nothing else.
var page = []byte(strings.NewReplacer("/* dags.js */", pageDAGs, "/* history.js */", pageHistory).Replace(pageHTML))

// pageOperations have no name, so the OpenAPI description leaves them out.
func (s *server) pageOperations() []operation {
	description := sync.OnceValues(func() (json.RawMessage, error) { return json.Marshal(describe(s.operations())) })
	return []operation{
		{route: "GET /{$}", role: token.Anyone, handler: handler{serve: func(w http.ResponseWriter, _ *http.Request, _ view) error {
			return respond(w, "text/html; charset=utf-8", page, everything)
		}}},
		{route: "GET /openapi.json", role: token.Anyone, handler: plain(func(*http.Request) (json.RawMessage, error) { return description() })},
	}
}
