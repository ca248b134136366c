// Package people asks a cluster who somebody is, for commands that look after a lake.
//
// Concurrency: a Cluster may be used by many goroutines. Durability: none.
package people

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
)

// A Cluster is asked through its job managers' REST API.
type Cluster struct {
	jobManagers string // with commas between them
	keys        cluster.KeyFiles
	token       string // of who runs the command

	mu    sync.Mutex
	http  *http.Client
	known map[string]known // by token
}

// known is what a token was good for.
type known struct {
	who  catalog.Person
	when time.Duration
}

const (
	counts  = time.Minute      // so long an answer counts; a token that is revoked does as well
	patient = 10 * time.Second // for an answer
	most    = 1000             // tokens that are remembered
)

// AddFlags lets a command say where the cluster is, and who runs it.
func (c *Cluster) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.jobManagers, "job-manager", "127.0.0.1:8081", "REST address of a job manager, which verifies tokens; separate several with commas")
	f.StringVar(&c.keys.CA, "tls-ca", "", "certificate of the cluster's certificate authority, if the cluster uses TLS")
	f.StringVar(&c.keys.Secret, "secret-file", "", "file with the cluster secret, which grants the admin role")
	f.StringVar(&c.token, "token", "", "access token from weir token create, needed for databases with restricted access")
	cli.ByVariable(cmd, "job-manager", "tls-ca", "secret-file", "token")
}

// Me returns who runs the command.
func (c *Cluster) Me(ctx context.Context) (catalog.Person, error) {
	token, err := c.mine()
	if err != nil {
		return catalog.Person{}, err
	}
	return c.Who(ctx, token)
}

// Writer returns who runs a command that writes to an open database. A lake needs no cluster, so that is
// nobody in particular if the command has no token or no job manager answers.
func (c *Cluster) Writer(ctx context.Context) (catalog.Person, error) {
	if c.token == "" {
		return catalog.Person{}, nil
	}
	who, err := c.Who(ctx, c.token)
	if errors.As(err, new(*silentError)) {
		return catalog.Person{}, nil
	}
	return who, err
}

// mine returns what who runs the command says.
func (c *Cluster) mine() (string, error) {
	if c.token != "" {
		return c.token, nil
	}
	k, err := cluster.LoadKeys(cluster.KeyFiles{Secret: c.keys.Secret})
	if err != nil {
		return "", err
	}
	return k.Secret(), nil
}

// Knows tells who runs the command whether there is a token of a name.
func (c *Cluster) Knows(ctx context.Context, name string) (bool, error) {
	token, err := c.mine()
	if err != nil {
		return false, err
	}
	return c.Known(ctx, token, name)
}

// Known tells who says a token whether there is one of a name. A job manager of an older weir does not
// say, and then there may be.
func (c *Cluster) Known(ctx context.Context, token, name string) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	me, err := c.ask(ctx, token, "/me?name="+url.QueryEscape(name))
	return me.Known == nil || *me.Known, err
}

// Who returns who says a token. While no job manager answers, what one said before counts.
func (c *Cluster) Who(ctx context.Context, token string) (catalog.Person, error) {
	c.mu.Lock()
	defer c.mu.Unlock() // one question at a time
	now := clock.Wall().Monotonic()
	before, ok := c.known[token]
	if ok && now-before.when < counts {
		return before.who, nil
	}
	me, err := c.ask(ctx, token, "/me")
	who := catalog.Person{Name: me.Name, Admin: me.Role == "admin", Viewer: me.Role == "viewer"}
	if ok && errors.As(err, new(*silentError)) {
		return before.who, nil
	}
	delete(c.known, token)
	if err != nil {
		return who, err
	}
	if c.known == nil || len(c.known) >= most {
		c.known = map[string]known{}
	}
	c.known[token] = known{who, now}
	return who, nil
}

// A silentError tells that no job manager answers.
type silentError struct{ error }

// An answer of a job manager's.
type answer struct {
	Name, Role string
	Known      *bool
	Errors     []string
	Sinks      []catalog.Sink
}

// ask takes the first answer.
func (c *Cluster) ask(ctx context.Context, token, path string) (who answer, err error) {
	scheme := "http"
	t, err := cluster.UserTLS(c.keys.CA)
	if err != nil {
		return who, err
	}
	if t != nil {
		scheme = "https"
	}
	if c.http == nil {
		c.http = &http.Client{Transport: &http.Transport{TLSClientConfig: t, Proxy: http.ProxyFromEnvironment}, CheckRedirect: webclient.CheckRedirect, Timeout: patient}
	}
	for _, addr := range strings.Split(c.jobManagers, ",") {
		addr = strings.TrimSuffix(strings.TrimSpace(addr), "/")
		if !strings.Contains(addr, "://") {
			addr = scheme + "://" + addr
		}
		if who, err = c.askOne(ctx, addr, token, path); !errors.As(err, new(*silentError)) {
			return who, err
		}
	}
	return who, err
}

func (c *Cluster) askOne(ctx context.Context, addr, token, path string) (me answer, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, addr+path, nil)
	if err != nil {
		return me, fmt.Errorf("--job-manager: want HOST:PORT: %w", err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return me, &silentError{fmt.Errorf("no job manager says who you are, and --job-manager names one: %w", err)}
	}
	defer resp.Body.Close()
	err = json.NewDecoder(resp.Body).Decode(&me)
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable:
		return me, &silentError{fmt.Errorf("%s does not know who you are: %s", addr, strings.Join(me.Errors, "; "))}
	case len(me.Errors) > 0:
		return me, errors.New(strings.Join(me.Errors, "; "))
	case err != nil || resp.StatusCode != http.StatusOK:
		return me, fmt.Errorf("%s does not say who you are (%s): it is no job manager, or one of an older weir", addr, cmp.Or(resp.Status, "no answer"))
	}
	return me, nil
}
