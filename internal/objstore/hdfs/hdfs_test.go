package hdfs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/colinmarc/hdfs/v2"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/objstoretest"
	"github.com/weirstream/weir/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, location string) *Store {
	t.Helper()
	s, err := objstore.Openers{"hdfs": Open}.Open(t.Context(), location)
	must(t, err)
	return s.(*Store)
}

func openEmpty(t *testing.T) *Store {
	return open(t, testenv.Server(t, "hdfs", "WEIR_HDFS")+"/"+rand.Text())
}

func TestLibraryStillAllowsRename(t *testing.T) {
	namenodeOf(new(hdfs.Client))
	request, _, err := renameMessages("/a", "/b", false)
	must(t, err)
	if wire, err := proto.Marshal(request); err != nil || string(wire) != "\x0a\x02/a\x12\x02/b\x18\x00" {
		t.Errorf("%q, %v", wire, err)
	}
}

func TestNameNodesOfURLs(t *testing.T) {
	dir, text := t.TempDir(), ""
	for name, value := range map[string]string{
		"fs.defaultFS": "hdfs://${dfs.nameservices}", "dfs.nameservices": "shop", "dfs.ha.namenodes.shop": "a, b",
		"dfs.namenode.rpc-address.shop.a": "\n one:1 ", "dfs.namenode.rpc-address.shop.b": "${env.SECOND}",
	} {
		text += fmt.Sprintf("<property><name>%s</name><value>%s</value></property>", name, value)
	}
	must(t, os.WriteFile(filepath.Join(dir, "core-site.xml"), []byte("<configuration>"+text+"</configuration>"), 0o600))
	t.Setenv("HADOOP_CONF_DIR", dir)
	t.Setenv("SECOND", "two")
	for location, want := range map[string]string{
		"hdfs:///x": "[one:1 two:8020]", "hdfs://shop/x": "[one:1 two:8020]", "hdfs://other/x": "[other:8020]",
		"hdfs://u:p@other": "no password", "hdfs://shop?usr=x": "unknown option usr", "hdfs://shop?principal=x": "not kerberos",
		"hdfs://shop?conf_dir=" + t.TempDir(): "neither core-site.xml",
	} {
		u, err := url.Parse(location)
		must(t, err)
		var c config
		a, err := accountOf(u)
		if err == nil {
			c, err = a.config()
		}
		if got := fmt.Sprint(c.client.Addresses, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", location, got, want)
		}
	}
}

func TestConforms(t *testing.T) {
	testenv.Part(t, "stores")
	objstoretest.Run(t, objstoretest.Options{Refused: []string{"a" + storedColon, "a/" + tempPrefix}}, func(t *testing.T) objstore.Store { return openEmpty(t) })
}

func TestRenameKeepsTheDestination(t *testing.T) {
	testenv.Part(t, "stores")
	s, ctx := openEmpty(t), t.Context()
	must(t, errors.Join(objstore.PutBytes(ctx, s, "a", []byte("a")), objstore.PutBytes(ctx, s, "b", []byte("b")), s.Rename(ctx, "new/c", "a")))
	for src, want := range map[string]error{"a": objstore.ErrNotFound, "b": objstore.ErrExists} {
		if err := s.Rename(ctx, "new/c", src); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", src, err, want)
		}
	}
	if got, err := objstore.ReadAll(ctx, s, "new/c"); string(got) != "a" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestEmptyFolders(t *testing.T) {
	testenv.Part(t, "stores")
	s := openEmpty(t)
	c, err := s.link.acquire()
	must(t, err)
	defer c.release()
	for _, kept := range []bool{false, true} {
		must(t, errors.Join(objstore.PutBytes(t.Context(), s, "in/a", nil), s.Delete(t.Context(), "in/a")))
		if _, err := c.Stat(s.path("in")); (err == nil) != kept {
			t.Errorf("kept %v: %v", kept, err)
		}
		s.KeepFolders()
	}
}

func TestAbandonedFilesAreRemoved(t *testing.T) {
	testenv.Part(t, "stores")
	s := openEmpty(t)
	must(t, objstore.PutBytes(t.Context(), s, "a", nil))
	c, err := s.link.acquire()
	must(t, err)
	defer c.release()
	old, recent := s.path(tempPrefix+"old"), s.path(tempPrefix+"recent")
	must(t, errors.Join(c.CreateEmptyFile(old), c.CreateEmptyFile(recent), c.Chtimes(old, time.Unix(1, 0), time.Unix(1, 0))))
	page, err := s.List(t.Context(), "", "", 0)
	must(t, err)
	_, oldErr := c.Stat(old)
	if _, err := c.Stat(recent); len(page) != 1 || err != nil || !os.IsNotExist(oldErr) {
		t.Errorf("listed %v; the recent file: %v; the old one: %v", page, err, oldErr)
	}
}

// startServer starts a cluster for one test, and returns a function that runs the commands of hdfs.sh on it.
func startServer(t *testing.T, mode, port, dir string) func(command string) {
	server := func(command string) {
		cmd := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/hdfs.sh"), command, port)
		cmd.Env = append(os.Environ(), "HDFS_MODE="+mode, "WEIR_SERVER_DIR="+dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
	t.Cleanup(func() { server("kill9") })
	server("start")
	return server
}

func TestKerberosAndFailover(t *testing.T) {
	testenv.Part(t, "stores")
	dir, ctx := t.TempDir(), t.Context()
	server := startServer(t, "secure", "17824", dir)
	if _, err := open(t, "hdfs://127.0.0.1:17824/").Stat(ctx, "a"); !strings.Contains(fmt.Sprint(err), "Kerberos") {
		t.Errorf("without Hadoop's configuration: %v", err)
	}
	t.Setenv("HADOOP_CONF_DIR", dir)
	t.Setenv("KRB5_CONFIG", filepath.Join(dir, "krb5.conf"))
	t.Setenv("KRB5CCNAME", filepath.Join(dir, "absent"))
	keytab := "?keytab=" + filepath.Join(dir, "all.keytab")
	s, body := open(t, "hdfs://weir/data"+keytab+"&principal=hdfs"), strings.Repeat("weir", 50_000)
	for i := range 3 {
		must(t, objstore.Backoff{}.PutOnce(ctx, s, fmt.Sprint(i), []byte(body)))
		server("failover")
		if got, err := objstore.ReadAll(ctx, s, fmt.Sprint(i)); string(got) != body {
			t.Fatalf("after failover %d: %d bytes, %v", i, len(got), err)
		}
	}
	for query, want := range map[string]string{"": "kinit", keytab + "&principal=guest": "permission denied for the HDFS user guest", keytab + "&principal=nobody": "login with Kerberos"} {
		if err := objstore.PutBytes(ctx, open(t, "hdfs:///data"+query), "x", nil); objstore.Retryable(err) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
