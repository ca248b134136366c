package kubernetes

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// namespace holds every object of a test. It enforces the restricted Pod Security Standard.
const namespace = "shop"

// A controlPlane is etcd, an API server and a controller manager on loopback, which end with the test.
type controlPlane struct {
	t          *testing.T
	dir        string
	url, token string
	client     *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{t: t, dir: t.TempDir(), token: rand.Text()}
	in := func(name string) string { return filepath.Join(c.dir, name) }
	rig.Run(t, exec.Command(testenv.Weir(t), "ca", "--dir", c.dir, "apiserver"))
	c.client = tlsClient(t, in("ca.pem"))
	etcd, peers, port := "http://127.0.0.1:"+rig.FreePort(t), "http://127.0.0.1:"+rig.FreePort(t), rig.FreePort(t)
	c.url = "https://127.0.0.1:" + port
	rig.WriteFile(t, in("tokens"), c.token+",admin,admin,system:masters\n")
	rig.WriteFile(t, in("kubeconfig"), fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": %q}}]}`, c.url, in("ca.pem"), c.token, namespace))

	c.serve("etcd", "--data-dir="+in("etcd"), "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
	c.serve("kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24", "--cert-dir="+c.dir,
		"--tls-cert-file="+in("apiserver.pem"), "--tls-private-key-file="+in("apiserver-key.pem"),
		"--token-auth-file="+in("tokens"), "--authorization-mode=RBAC", "--disable-admission-plugins=ServiceAccount",
		"--service-account-issuer="+c.url, "--service-account-key-file="+in("apiserver.pem"), "--service-account-signing-key-file="+in("apiserver-key.pem"))
	waitFor(t, "the API server is ready", func() bool { return c.call("GET", "/readyz", nil, nil) == nil })
	c.serve("kube-controller-manager", "--kubeconfig="+in("kubeconfig"), "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,deployment,replicaset,disruption")

	level := object{"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}
	c.must("POST", "/api/v1/namespaces", object{"metadata": object{"name": namespace, "labels": level}}, nil)
	return c
}

// serve runs a program without the variables of this process, so that it finds no other cluster.
func (c *controlPlane) serve(program string, args ...string) {
	cmd := exec.Command(testenv.Program(c.t, program), args...)
	cmd.Env = []string{"HOME=" + c.dir}
	p := rig.Start(c.t, rig.InGroup(cmd))
	c.t.Cleanup(func() {
		if out := p.Output(); p.Exited() {
			c.t.Errorf("%s exited:\n%s", program, out[max(0, len(out)-3000):])
		}
	})
}

type object = map[string]any

// A statusError is an HTTP response other than 2xx.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprint(e.code, " ", e.body) }

// call sends a request to the API server. A path without a leading slash is that of a core resource in the namespace.
func (c *controlPlane) call(method, path string, body, answer any) error {
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/namespaces/" + namespace + "/" + path
	}
	return request(c.client, method, c.url+path, c.token, body, answer)
}

func (c *controlPlane) must(method, path string, body, answer any) {
	c.t.Helper()
	if err := c.call(method, path, body, answer); err != nil {
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
}

func (c *controlPlane) helm(args ...string) (string, error) {
	cmd := exec.Command(testenv.Program(c.t, "helm"), append(args, "--kubeconfig", filepath.Join(c.dir, "kubeconfig"))...)
	cmd.Env = []string{"HOME=" + c.dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustHelm also fails at a warning, which is how the API server reports a workload that violates Pod Security.
func (c *controlPlane) mustHelm(args ...string) string {
	c.t.Helper()
	out, err := c.helm(args...)
	if err != nil || strings.Contains(out, "Warning:") {
		c.t.Fatalf("helm %v: %v\n%s", args, err, out)
	}
	return out
}

// request sends body as JSON, and decodes the response into answer unless that is nil.
func request(client *http.Client, method, url, token string, body, answer any) error {
	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, url, &text)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode/100 != 2:
		return &statusError{resp.StatusCode, strings.TrimSpace(string(got))}
	case answer != nil:
		return json.Unmarshal(got, answer)
	}
	return nil
}

// trusting verifies servers with a certificate of weir ca, which always names localhost.
func trusting(t *testing.T, ca string) *tls.Config {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(rig.ReadFile(t, ca))) {
		t.Fatalf("%s has no certificate", ca)
	}
	return &tls.Config{RootCAs: roots, ServerName: "localhost"}
}

func tlsClient(t *testing.T, ca string) *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: trusting(t, ca)}}
}

// start runs a process of a pod. It may be called on any goroutine, and keeps the two outputs apart, as a kubelet does.
// It runs cmd in a process group of its own, with its output appended to files.
func start(cmd *exec.Cmd, stdout, stderr string) (exited <-chan struct{}, err error) {
	for to, path := range map[*io.Writer]string{&cmd.Stdout: stdout, &cmd.Stderr: stderr} {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		*to = f
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // cmd.ProcessState has the result
		close(done)
	}()
	return done, nil
}

const pollEvery = 250 * time.Millisecond

// waitFor is testenv.Within with time for a rollout.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	testenv.Within(t, 4*time.Minute, "the cluster", func() error {
		if !ok() {
			return errors.New("want: " + what)
		}
		return nil
	})
}

// tail returns the end of a log, for the message of a failure.
func tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-3000):])
}
