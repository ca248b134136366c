package main

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/jobmanager/rest"
	"github.com/weirstream/weir/node"
)

// serveSinks lists where unfinished jobs write Delta tables, so that DROP and RENAME can refuse those.
func serveSinks(c *node.Cluster) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		lake, err := c.Lake()
		if err != nil {
			rest.Refuse(w, http.StatusInternalServerError, err)
			return
		}
		sinks := []catalog.Sink{}
		for _, j := range c.Jobs.Jobs() {
			if !j.Phase.Terminal() {
				sinks = append(sinks, tableSinks(j.Pipeline, &j.Plan.Graph, lake)...)
			}
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]any{"sinks": sinks})
	}
}

// tableSinks returns where a job's graph writes Delta tables.
func tableSinks(job dataflow.Pipeline, g *dataflow.Graph, lake string) (sinks []catalog.Sink) {
	for _, op := range g.Operators {
		if op.Kind != dataflow.KindSink || op.Connector == nil {
			continue
		}
		kind := op.Connector.Kind
		for option, path := range op.Connector.Options {
			own := (kind == "delta" || kind == "delta-mirror") && option == "path"
			if !own && (!strings.HasPrefix(kind, flow.StandbyKind) || !strings.HasSuffix(option, ".path")) {
				continue
			}
			for _, at := range driver.Candidates(path, lake) {
				sinks = append(sinks, catalog.Sink{Job: string(job), App: string(job) + "/" + string(op.Name), Location: publicLocation(at)})
			}
		}
	}
	slices.SortFunc(sinks, func(a, b catalog.Sink) int { return strings.Compare(a.Location, b.Location) })
	return sinks
}

// publicLocation leaves out the options and the password of a URL, which may be keys.
func publicLocation(at string) string {
	if strings.Contains(at, "://") {
		at, _, _ = strings.Cut(at, "?")
		if u, err := url.Parse(at); err == nil && u.Redacted() != u.String() {
			at = u.Redacted()
		}
	}
	return catalog.Canonical(at)
}
