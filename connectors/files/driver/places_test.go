package driver

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/dataflow"
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// testPlace runs the sink, copies of whole files and each value of after in an empty folder of a store or a server.
func testPlace(t *testing.T, folder, query string, account filesdecl.FTPAccount) {
	login := filesdecl.FTP(account)
	cfg := must(testStores(nil).read(dataflow.Connector{Format: "json", Options: filesdecl.Sink(folder+query, "json", login).Options}))
	defer cfg.close()
	download := func(sub string) string {
		dir := t.TempDir()
		for _, f := range must(cfg.disk.Find(cfg.folder + sub + "/**")) {
			if _, name, _ := strings.Cut(f.name, cfg.folder+sub); !f.info.IsDir() {
				check(t, os.MkdirAll(filepath.Dir(dir+name), 0o777))
				put(t, dir+name, must(readFile(cfg.disk, f.name)))
			}
		}
		return dir
	}
	if !survivesKills(t, 0, folder+"/kills"+query, func() string { return download("/kills") }, false, login) {
		t.Error("rows were lost or doubled")
	}
	copyWhole := func(name, to string, option filesdecl.SinkOption) {
		j := newSinkJob(t, filesdecl.Sink(to, "whole", option)).start(1)
		send(j, 0, filesdecl.File{Path: name})
		check(t, j.prepare(true))
		handles := j.handles
		check(t, j.commit())
		j.handles = handles
		j.start(1).kill()
	}
	s, original, content := newStage(t), t.TempDir()+"/a b.txt", strings.Repeat("x", 1<<20)
	put(t, original, content+"\n")
	for after, want := range map[string]string{afterDelete: "", afterRename: "a b.txt.done", afterMove: ""} {
		in, back := folder+"/"+after+"/"+query, t.TempDir()
		copyWhole(original, in, login)
		env := s.env(0, 1)
		env.Connector.Options = filesdecl.Source(in, stream.Text(), login, filesdecl.Whole()).Options
		var file filesdecl.File
		check(t, json.Unmarshal([]byte(s.drain(s.open(env, nil), -1, nil)[0]), &file))
		copyWhole(file.Path, back, filesdecl.WholeFromFTP(in, account))
		if must(readFile(local{}, back+"/a b.txt")) != content+"\n" {
			t.Error("the copy differs")
		}
		env.Connector.Options = filesdecl.Source(in, stream.Text(), login, filesdecl.Move(cfg.folder+"/done")).Options
		env.Connector.Options["after"] = after
		r := s.open(env, nil)
		got, at := s.drain(r, -1, nil), r.Snapshot()
		r.Completed(1, at)
		check(t, r.Close())
		got = append(got, s.drain(s.open(env, at), -1, nil)...)
		if left := names(t, download("/"+after)); left != want || !slices.Equal(got, []string{content}) {
			t.Errorf("after: %s: %d rows, and %q is left", after, len(got), left)
		}
	}
	if got := names(t, download("/done")); got != "a b.txt" {
		t.Errorf("moved: %q", got)
	}
}

func TestFolderStore(t *testing.T) {
	t.Parallel()
	testPlace(t, "file://"+t.TempDir(), "?sync=off", filesdecl.FTPAccount{})
}

func TestS3(t *testing.T) {
	testenv.QuickPart(t, "stores")
	bucket := must(os.MkdirTemp(testenv.Server(t, "s3", "WEIR_S3_DATA"), "files-"))
	defer os.RemoveAll(bucket)
	testPlace(t, "s3://"+filepath.Base(bucket)+"/top", "?endpoint="+testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"), filesdecl.FTPAccount{})
}

// A commit that stops between copy and delete publishes no second file, unless its record of the name is lost.
func TestWholeFileSurvivesHalfARename(t *testing.T) {
	for want := 1; want <= 2; want++ {
		dir, name, crash := t.TempDir(), t.TempDir()+"/a.txt", new(atomic.Bool)
		put(t, name, "a\n")
		j := newSinkJob(t, filesdecl.Sink("copies://"+dir, "whole"))
		j.sink = testStores(crash)
		send(j.start(1), 0, filesdecl.File{Path: name})
		check(t, j.prepare(false))
		handles := j.handles
		crash.Store(true)
		if j.commit() == nil {
			t.Fatal("the commit was not interrupted")
		}
		crash.Store(false)
		if want == 2 {
			check(t, os.Remove(must(filepath.Glob(dir + "/.pending/*.name"))[0]))
		}
		j.handles = handles
		j.start(1)
		if got := filesIn(t, dir); len(got) != want {
			t.Errorf("got %q, want %d files", got, want)
		}
	}
}

func TestSourceSkipsUncommittedObjects(t *testing.T) {
	dir := "file://" + t.TempDir()
	j := newSinkJob(t, filesdecl.Sink(dir, "raw", filesdecl.TextColumn("id"))).start(1)
	send(j, 0, visitRow{ID: 1})
	j.checkpoint(false)
	send(j, 0, visitRow{ID: 2})
	check(t, j.prepare(false))
	if got := j.drain(j.open(j.env(0, 1, "path", dir), nil), -1, nil); !slices.Equal(got, []string{"1"}) {
		t.Errorf("got %q", got)
	}
}

// ftpScript serves a folder with pyftpdlib, which drops a connection at every 500th command.
const ftpScript = `
import itertools, sys
from pyftpdlib import authorizers, handlers, servers
mode, root, pem = sys.argv[1:]
count = itertools.count(1)
base = handlers.TLS_FTPHandler if "plicit" in mode else handlers.FTPHandler
class Handler(base):
    authorizer = authorizers.DummyAuthorizer()
    certfile, tls_control_required, tls_data_required, auth_failed_timeout = pem, True, True, 0
    proto_cmds = {k: v for k, v in base.proto_cmds.items() if mode != "list" or not k.startswith("MLS")}
    def handle(self):
        self.secure_connection(self.ssl_context) if mode == "implicit" else super().handle()
    def handle_ssl_established(self):
        if mode == "implicit":
            super().handle()
    def process_command(self, *args, **kwargs):
        super().process_command(*args, **kwargs) if next(count) % 500 else self.close()
Handler.authorizer.add_user("ann", "secret", root, perm="elradfmw")
server = servers.FTPServer(("127.0.0.1", 0), Handler)
print(server.address[1], flush=True)
server.serve_forever()
`

func TestFTP(t *testing.T) {
	testenv.QuickPart(t, "stores")
	python, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "ftp").Output()
	if err != nil {
		testenv.Missing(t, "deploy/real/py.sh ftp cannot install pyftpdlib: %v", err)
	}
	donor := httptest.NewTLSServer(nil) // of a certificate for 127.0.0.1
	donor.Close()
	certificate, key := t.TempDir()+"/server.pem", must(x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey))
	put(t, certificate, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	for mode, scheme := range map[string]string{"mlsd": "ftp", "list": "ftp", "explicit": "ftps", "implicit": "ftps"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			server := exec.Command(strings.TrimSpace(string(python)), "-c", ftpScript, mode, t.TempDir(), certificate)
			out := must(server.StdoutPipe())
			check(t, server.Start())
			t.Cleanup(func() { server.Process.Kill(); server.Wait() })
			var port int
			must(fmt.Fscan(out, &port))
			folder := fmt.Sprintf("%s://ann@127.0.0.1:%d/top", scheme, port)
			_, err := Source{}.ListSplits(t.Context(), newStage(t).env(0, 1, "path", folder, "password", "wrong", "implicit_tls", fmt.Sprint(mode == "implicit")))
			if scheme == "ftp" && !isRefused(err) || scheme == "ftps" && !errors.As(err, new(*tls.CertificateVerificationError)) {
				t.Errorf("a wrong password or an unknown certificate: %v", err)
			}
			account := filesdecl.FTPAccount{Password: "secret", ImplicitTLS: mode == "implicit"}
			if scheme == "ftps" {
				account.CAFile = certificate
			}
			testPlace(t, folder, "", account)
		})
	}
}

func TestHDFS(t *testing.T) {
	testenv.Part(t, "stores")
	testPlace(t, testenv.Server(t, "hdfs", "WEIR_HDFS")+"/"+uuid.NewString(), "", filesdecl.FTPAccount{})
}
