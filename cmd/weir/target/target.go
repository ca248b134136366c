// Package target finds the cluster, the lake and the Kafka that a command works on. Each comes from the first of: its
// flag, the environment that --env names in weir.yaml, its variable, the project's weir dev, and the default.
// docs/reference/command-line.md is the manual.
//
// Concurrency: a Target does not change after Find. Durability: only the sessions of weir login.
package target

import (
	"cmp"
	"fmt"
	"maps"
	"os"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/project/config"
)

// The defaults apply outside a project, if nothing else is named.
const (
	DefaultAddress = "127.0.0.1:8081"
	DefaultLake    = "./weir-data/lake"
)

// AddFlags gives cmd the flags that name a cluster and the user's credentials.
func AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("env", "", "environment in the project's weir.yaml whose cluster is used (default dev)")
	f.String("job-manager", "", "REST address of any job manager of the cluster; separate several with commas (default: the project's, or "+DefaultAddress+")")
	f.String("tls-ca", "", "certificate of the cluster's certificate authority, if the cluster uses TLS")
	f.String("secret-file", "", "file with the cluster secret, which grants the admin role")
	f.String("token", "", "access token from weir token create, if the cluster requires authentication")
	cli.NameVariables(cmd, "env", "job-manager", "tls-ca", "secret-file", "token")
}

// A Target is where a command works.
type Target struct {
	Cluster
	Env     string         // of --env or WEIR_ENV; "" if neither is given
	Project *config.Config // nil outside a project, or if its file cannot be read
	// Named reports that a flag, a variable or an environment other than dev names the cluster.
	Named bool

	cmd      *cobra.Command
	dev      config.Running // empty unless the cluster is the project's weir dev
	badEnv   error          // why Env cannot be used
	unusable error          // why the project cannot say where things are
}

// Find returns the target of a command with the flags of AddFlags, for the project that the folder dir is in. Mistakes
// are reported by Err, Lake and Kafka, so that a command does not fail for something that it does not need.
func Find(cmd *cobra.Command, dir string) *Target {
	t := &Target{cmd: cmd}
	t.Env = t.given("env")
	t.Cluster = Cluster{Address: t.given("job-manager"), Token: t.given("token"), Keys: cluster.KeyFiles{CA: t.given("tls-ca"), Secret: t.given("secret-file")}}
	if t.flagged("secret-file") && !t.flagged("token") {
		t.Token = "" // the command line counts before WEIR_TOKEN
	}
	t.Project, t.unusable = config.Find(dir)
	if t.Env != "" {
		t.badEnv = t.enter()
	}
	t.Named = t.Address != ""
	if !t.Named && t.Project != nil && t.badEnv == nil {
		t.dev, t.unusable = t.Project.Running()
	}
	t.Address = cmp.Or(t.Address, t.dev.REST, DefaultAddress)
	if t.Token == "" && t.Keys.Secret == "" && !t.flagged("token") {
		session, err := t.Session()
		if err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: the session of weir login cannot be read:", err)
		}
		t.Token = session
	}
	return t
}

// OfDev returns the target of what a weir dev does itself. secrets is its folder of secrets.
func OfDev(dev config.Running, secrets string) *Target {
	cmd := new(cobra.Command)
	AddLakeFlags(cmd)
	_ = cmd.ParseFlags([]string{"--lake", dev.Lake, "--secrets", secrets}) // both take any text
	return &Target{Cluster: Cluster{Address: dev.REST}, cmd: cmd, dev: dev}
}

// enter takes the cluster of the environment, which counts before the variables.
func (t *Target) enter() error {
	if t.unusable != nil {
		return t.unusable
	}
	if t.Project == nil {
		return fmt.Errorf("%s names an environment of a project, and there is no %s in this folder or above it: change to the project's folder", t.envText(), config.FileName)
	}
	env, err := t.Project.Environment(t.Env)
	if err != nil {
		return fmt.Errorf("%s: %w", t.envText(), err)
	}
	if !t.flagged("job-manager") {
		if t.Address != "" && t.Address != env.Cluster && !t.flagged("env") {
			fmt.Fprintf(t.cmd.ErrOrStderr(), "warning: %s is ignored, because %s is set\n", cli.Variable("job-manager"), t.envText())
		}
		t.Address = env.Cluster
	}
	if env.TLSCA != "" && !t.flagged("tls-ca") {
		t.Keys.CA = t.Project.Path(env.TLSCA)
	}
	return nil
}

// WithParams returns some parameters together with those that the command's environment has in a project, which may be
// nil. The values of dev apply only to the project's weir dev, unless the command names that environment.
func (t *Target) WithParams(c *config.Config, given map[string]string) map[string]string {
	all := map[string]string{}
	if c != nil && (t.Env != "" || !t.Named && t.given("lake") == "") {
		if env, err := c.Environment(t.Env); err == nil { // Err reports it
			for name, value := range env.Parameters {
				all[name] = value.Value
			}
		}
	}
	maps.Copy(all, given)
	return all
}

// Err returns why Cluster must not be used.
func (t *Target) Err() error { return t.check("job-manager", t.Named) }

// check returns why what a flag stands for cannot be found. A wrong --env is always a mistake, a wrong WEIR_ENV only if
// the flag is not given, and a broken project only if nothing else is named.
func (t *Target) check(flag string, named bool) error {
	switch {
	case t.badEnv != nil && (t.flagged("env") || !t.flagged(flag)):
		return t.badEnv
	case named:
		return nil
	}
	return t.unusable
}

func (t *Target) envText() string {
	if t.flagged("env") {
		return "--env " + t.Env
	}
	return cli.Variable("env") + "=" + t.Env
}

// NamesKafka reports whether the command line itself names brokers or a cluster.
func (t *Target) NamesKafka() bool {
	return t.flagged("kafka") || t.flagged("env") || t.flagged("job-manager")
}

func (t *Target) flagged(name string) bool { return t.cmd.Flags().Changed(name) }

// given returns the value of a flag on the command line, or else that of its variable.
func (t *Target) given(name string) string {
	if t.flagged(name) {
		return t.cmd.Flag(name).Value.String()
	}
	return os.Getenv(cli.Variable(name))
}
