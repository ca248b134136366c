package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/rest"
	"github.com/weirstream/weir/node"
)

// serve starts the REST API and the page and returns what stops them.
func (d *dev) serve(keys *cluster.Keys) (stop func(), err error) {
	if d.opts.listen == "" {
		return func() {}, nil
	}
	api := apiOf(d.cluster, nil, keys, filepath.Join(d.opts.dir, "packs"), d.log, d.opts.metricsKeys)
	d.cluster.Serve(api)
	stop, at, err := serveAPI(d.opts.listen, keys, api)
	if err == nil {
		d.out.Linef("web console and REST %s   kafka %s   data %s", at, d.brokers, d.opts.dir)
	}
	return stop, err
}

// serveAPI serves users at an address, encrypted if there are keys for it, and returns the
// URL.
func serveAPI(listen string, keys *cluster.Keys, h http.Handler) (stop func(), at string, err error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, "", fmt.Errorf("--listen %s: %w: another weir may be running there; choose another address", listen, err)
	}
	at = "http://" + l.Addr().String()
	if t := keys.API(); t != nil {
		l, at = tls.NewListener(l, t), "https://"+l.Addr().String()
	}
	s := conns.HTTP(h)
	go s.Serve(l)
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Shutdown(ctx)
	}, at, nil
}

// apiOf is what users ask of a cluster. jm is nil where there is one job manager, in this
// process; uploads go to dir.
func apiOf(c *node.Cluster, jm *node.JobManager, keys *cluster.Keys, dir string, log *kept, metricsKeys bool) *rest.Mux {
	mux := rest.NewMux(c.Tokens(keys.Secret()), log.audit)
	mux.Route("GET /connections", token.Viewer, connections(c.Settings()))
	mux.Route("GET /jobmanagers", token.Viewer, func(w http.ResponseWriter, _ *http.Request) {
		all, err := []cluster.Voter{{Node: "node-1", Leads: true, Version: version()}}, error(nil)
		if jm != nil {
			all, err = jm.JobManagers()
		}
		if err != nil {
			rest.Refuse(w, http.StatusInternalServerError, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(jobManagers{all})
	})
	mux.Route("DELETE /jobmanagers/{id}", token.Admin, func(w http.ResponseWriter, r *http.Request) {
		err := errors.New("this cluster is one process: there is no job manager to remove")
		if jm != nil {
			err = jm.RemoveJobManager(r.PathValue("id"))
		}
		if err != nil {
			rest.Refuse(w, http.StatusBadRequest, err)
			return
		}
		io.WriteString(w, "{}\n")
	})
	rest.Serve(mux, c.Jobs, runner{c, dir}, metricsHandler(func() *jobmanager.Manager { return c.Jobs }, metricsKeys, keyCollector{jm, keys}).ServeHTTP)
	rest.ServeKeys(mux, func(ctx context.Context) []cluster.NodeKeys { return nodeKeys(ctx, jm, keys, true) })
	rest.ServeDiagnostics(mux, c.Jobs, c.Diagnostics())
	mux.Route("GET /history", token.Viewer, serveHistory(c))
	mux.Route("GET /sinks", token.Viewer, serveSinks(c))
	rest.ServeState(mux, c.State())
	rest.ServeProbes(mux, func() health.State { return health.Ready }) // this API exists only while the cluster runs
	dagAPI{c}.routes(mux)
	rest.ServeRecovery(mux, c.Recover)
	return mux
}

// jobManagers answers GET /jobmanagers.
type jobManagers struct {
	JobManagers []cluster.Voter `json:"jobmanagers"`
}

// A connection is what REST says of a named one: where it is, and no secrets.
type connection struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Servers string `json:"bootstrap.servers,omitempty"` // of a Kafka
	Root    string `json:"root,omitempty"`              // of the lake
}

// connections lists the Kafkas of the cluster, and its lake.
func connections(settings map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		list := []connection{}
		for _, k := range slices.Sorted(maps.Keys(settings)) {
			name, ok := strings.CutPrefix(k, "connections.kafka.")
			if name, isServers := strings.CutSuffix(name, ".bootstrap.servers"); ok && isServers {
				list = append(list, connection{Kind: "kafka", Name: name, Servers: settings[k]})
			}
		}
		if root, _, _ := strings.Cut(settings["lake.root"], "?"); root != "" { // options may hold secrets
			if at, err := filepath.Abs(root); err == nil && !strings.Contains(root, "://") {
				root = at
			}
			list = append(list, connection{Kind: "lake", Name: "default", Root: root})
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]any{"connections": list})
	}
}

// kafkaOf asks a cluster for its Kafka.
func kafkaOf(ctx context.Context, manager string) (string, error) {
	c := &client{addr: manager, patience: 10 * time.Second, token: os.Getenv(cli.Variable("token")), keys: cluster.KeyFiles{CA: os.Getenv(cli.Variable("tls-ca")), Secret: os.Getenv(cli.Variable("secret-file"))}}
	if err := c.reach(ctx); err != nil {
		return "", err
	}
	k, err := c.connection(ctx, "kafka", "default")
	return k.Servers, err
}

// connection asks the cluster where something is.
func (c *client) connection(ctx context.Context, kind, name string) (connection, error) {
	var answer struct{ Connections []connection }
	if err := c.call(ctx, "GET", "/connections", nil, &answer); err != nil {
		return connection{}, err
	}
	for _, k := range answer.Connections {
		if k.Kind == kind && k.Name == name {
			return k, nil
		}
	}
	if kind == "kafka" && name == "default" {
		return connection{}, fmt.Errorf("the cluster at %s names no Kafka: name one with --kafka", c.addr)
	}
	return connection{}, fmt.Errorf("the cluster at %s has no %s named %s", c.addr, kind, name)
}

// runner opens packs for the REST API. An upload lasts until it is run once, taken
// or refused; the next start removes those that never were.
type runner struct {
	cluster *node.Cluster
	dir     string
}

func (r runner) Upload(_ context.Context, body io.Reader) (path string, err error) {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(r.dir, node.UploadPattern)
	if err != nil {
		return "", err
	}
	if _, err = io.Copy(f, body); err != nil {
		return "", errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f.Name(), f.Close()
}

func (r runner) Processes() map[string]int { return r.cluster.Processes() }

func (r runner) Run(ctx context.Context, q jobmanager.Request) (dataflow.JobID, error) {
	defer r.used(q)
	return r.cluster.Run(ctx, node.RunRequest(q))
}

func (r runner) Upgrade(ctx context.Context, q jobmanager.Request, job string) (dataflow.JobID, error) {
	defer r.used(q)
	return r.cluster.Upgrade(ctx, node.RunRequest(q), job)
}

func (r runner) Preview(ctx context.Context, q jobmanager.Request, job string) (*jobmanager.Preview, error) {
	defer r.used(q)
	return r.cluster.Preview(ctx, node.RunRequest(q), job)
}

// used removes an upload: the cluster keeps a copy under the pack's checksum.
func (r runner) used(q jobmanager.Request) {
	if ours, _ := filepath.Match(node.UploadPattern, filepath.Base(q.Pack)); ours && filepath.Dir(q.Pack) == filepath.Clean(r.dir) {
		os.Remove(q.Pack)
	}
}
