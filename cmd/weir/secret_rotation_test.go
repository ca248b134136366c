package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/test/rig"
)

// Running jobs send the new value of a secret. Another secret with the same old value is not affected.
func TestJobsFollowRotatedSecrets(t *testing.T) {
	t.Parallel()
	var heard sync.Map
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		heard.Store(r.URL.Path+" "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), true)
		fmt.Fprint(w, `{"n": 1}`)
	}))
	defer web.Close()
	// This server reads the first packet of Redis and MQTT clients, which has their login, and hangs up.
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(t, err)
	defer raw.Close()
	go func() {
		for conn, err := raw.Accept(); err == nil; conn, err = raw.Accept() {
			packet := make([]byte, 1024)
			n, _ := conn.Read(packet)
			for _, value := range []string{"first-value", "second-value"} {
				if text := string(packet[:n]); strings.Contains(text, value) {
					heard.Store(map[bool]string{true: "mqtt ", false: "redis "}[strings.Contains(text, "MQTT")]+value, true)
				}
			}
			conn.Close()
		}
	}()
	dir := t.TempDir()
	put := func(name, value string) { // atomically, so that no job reads an empty secret
		next := filepath.Join(dir, "next")
		rig.Check(t, os.WriteFile(next, []byte(value), 0o600))
		rig.Check(t, os.Rename(next, filepath.Join(dir, name)))
	}
	put("key", "first-value")
	put("twin", "first-value")
	c := startRig(t, node.Options{Secrets: secret.New(dir), CheckpointInterval: 100 * time.Millisecond})
	defer c.stop()
	const rows = "source: {datagen: {rows_per_second: 10, fields: {n: long}}}\n"
	for i, text := range []string{
		"source: {http: {url: WEB/source, every: 1s, bearer: KEY}}\nsink: {http: {url: WEB/twin, bearer: 'secret:twin'}}",
		rows + "steps: [{name: ask, request: {url: WEB/step, bearer: KEY}}]\nsink: {http: {url: WEB/sink, headers: {Authorization: KEY}}}",
		rows + "sink: {http: {url: WEB/failover, bearer: KEY}}\nerrors: {files: " + t.TempDir() + "}",
		rows + "sink: {redis: {url: 'redis://RAW', stream: out, password: KEY}}",
		rows + "sink: {mqtt: {url: 'mqtt://RAW', topic: out, user: ann, password: KEY}}",
	} {
		text = strings.NewReplacer("WEB", web.URL, "RAW", raw.Addr().String(), "KEY", "'${secret:key}'").Replace(text)
		job, err := jobfile.Compile(t.Context(), builtin.Connectors(), "f.yaml", fmt.Appendf(nil, "flow: f%d\n%s", i, text), jobfile.Options{})
		rig.Check(t, err)
		request := node.RunRequest{Pack: filepath.Join(t.TempDir(), "f.pack"), KeyGroups: 2}
		request.Options.MaxRestarts = -1
		rig.Check(t, jobfile.Pack(job, request.Pack, ""))
		_, err = c.Cluster.Run(t.Context(), request)
		rig.Check(t, err)
	}
	await := func(what string) { testenv.Eventually(t, what, func() bool { _, ok := heard.Load(what); return ok }) }
	for _, value := range []string{"first-value", "second-value"} {
		put("key", value)
		heard.Delete("/twin first-value")
		for _, client := range []string{"/source", "/step", "/sink", "/failover", "redis", "mqtt"} {
			await(client + " " + value)
		}
		await("/twin first-value")
	}
	if _, ok := heard.Load("/twin second-value"); ok {
		t.Error("a server got the new value of another secret")
	}
}
