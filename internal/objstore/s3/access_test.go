package s3

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

func openURL(t *testing.T, location string) *Store {
	t.Helper()
	u, _ := url.Parse(location)
	s, err := Open(t.Context(), u)
	if err != nil {
		t.Fatal(err)
	}
	return s.(*Store)
}

// The server has a policy that demands the key for each new object. Like S3, it refuses the key on other requests.
func TestEveryNewObjectHasTheKMSKey(t *testing.T) {
	testenv.IsolateAWS(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		const header = "X-Amz-Server-Side-Encryption"
		encrypted := r.Header.Get(header) == "aws:kms" && r.Header.Get(header+"-Aws-Kms-Key-Id") == "alias/lake"
		if creates := !r.URL.Query().Has("uploadId"); creates != encrypted {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		fmt.Fprint(w, "<Result><UploadId>u</UploadId><ETag>e</ETag></Result>")
	})).Endpoint)
	for options, allowed := range map[string]bool{"&sse_kms_key_id=alias/lake": true, "": false} {
		ctx, s := t.Context(), openURL(t, fmt.Sprint("s3://b?part_bytes=", minPart, options))
		for name, err := range map[string]error{
			"put":           objstore.PutBytes(ctx, s, "k", []byte("x")),
			"put if absent": objstore.PutBytesIfAbsent(ctx, s, "k", []byte("x")),
			"put in parts":  objstore.PutBytes(ctx, s, "k", make([]byte, minPart+1)),
			"copy":          s.copyFrom(ctx, "l", "k", objstore.Info{Size: 2}, 2),
			"copy in parts": s.copyFrom(ctx, "l", "k", objstore.Info{Size: 2}, 1),
		} {
			if (err == nil) != allowed {
				t.Errorf("%s with %q: %v", name, options, err)
			}
		}
	}
}

// Each bucket admits only the role with its own name.
func TestRoleForEachBucket(t *testing.T) {
	signedBy := func(r *http.Request, key string) bool {
		return strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/")
	}
	testenv.IsolateAWS(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !signedBy(r, strings.Split(r.URL.Path, "/")[1]) {
			w.WriteHeader(http.StatusForbidden)
		}
	})).Endpoint)
	var assumed atomic.Int64
	sts := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role := r.FormValue("RoleArn")
		year := map[string]int{"lasting": 2200, "expiring": 2000}[role]
		if year == 0 || !signedBy(r, "base") || r.FormValue("ExternalId") != "x" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		assumed.Add(1)
		fmt.Fprintf(w, testenv.AssumedRole, role, year)
	})).Endpoint
	for _, tt := range []struct {
		bucket, role string
		assumed      int64
		want         string
	}{
		{"lasting", "lasting", 1, "<nil>"},
		{"expiring", "expiring", 2, "<nil>"},
		{"lasting", "expiring", 2, "403"},
		{"base", "unknown", 0, "cannot assume the role unknown"}, // although the base credentials would do
	} {
		s := openURL(t, "s3://"+tt.bucket+"?external_id=x&sts_endpoint="+sts+"&role_arn="+tt.role)
		for range 2 {
			_, err := s.Stat(t.Context(), "k")
			if !strings.Contains(fmt.Sprint(err), tt.want) || errors.Is(err, objstore.ErrNotFound) {
				t.Errorf("%+v: %v", tt, err)
			}
		}
		if n := assumed.Swap(0); min(n, 2) != tt.assumed {
			t.Errorf("%+v: the role was assumed %d times", tt, n)
		}
	}
}

// MinIO's policy demands a role for each request, and the key for each write.
func TestProgramsOnMinIO(t *testing.T) {
	testenv.QuickPart(t, "stores")
	testenv.IsolateAWS(t, testenv.Server(t, "minio", "WEIR_MINIO"))
	t.Setenv("WEIR_JOB_MANAGER", "127.0.0.1:1") // and not a cluster that happens to run here
	weir, dir, root := testenv.Weir(t), t.TempDir(), "s3://company/"+rand.Text()
	run := func(want, options string, args ...string) {
		cmd := exec.CommandContext(t.Context(), weir, append(args, "--lake", root+"/lake?"+options)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) || (err != nil) != (want == "AccessDenied") {
			t.Errorf("%v with %s: got %s (%v), want %s", args, options, out, err, want)
		}
	}
	const job = `CREATE TABLE g (n BIGINT) WITH ('connector' = 'datagen', 'fields.n.kind' = 'sequence',
		'fields.n.start' = '1', 'fields.n.end' = '100');
		CREATE MATERIALIZED VIEW v AS SELECT n % 3 AS k, sum(n) AS s FROM g GROUP BY n % 3`
	if err := os.WriteFile(dir+"/job.sql", []byte(job), 0o600); err != nil {
		t.Fatal(err)
	}
	const role, key = "role_arn=arn:aws:iam::123456789012:role/lake&", "sse_kms_key_id=lake"
	run("3 rows", role+key, "dev", "job.sql", "--until-done", "--listen=", "--checkpoints", root+"/state?"+role+key)
	const statements = "CREATE TABLE c AS SELECT * FROM v; SELECT sum(s) FROM c"
	for _, options := range []string{role, key, role + key + "-other"} {
		run("AccessDenied", options, "sql", statements)
	}
	run("5050", role+key, "sql", statements)
}

// An agent renews the keys in AWS's file, and the server at once refuses the old ones.
func TestRenewedCredentialsFile(t *testing.T) {
	var valid atomic.Value
	testenv.IsolateAWS(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), fmt.Sprint("Credential=", valid.Load(), "/")) {
			http.Error(w, "<Error><Code>ExpiredToken</Code></Error>", http.StatusBadRequest)
		}
	})).Endpoint)
	file := t.TempDir() + "/credentials"
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	renew := func(key string) {
		write("[default]\naws_access_key_id = " + key + "\naws_secret_access_key = s\n")
		valid.Store(key)
	}
	renew("first")
	s := openURL(t, "s3://b")
	for _, step := range []struct {
		name    string
		do      func()
		allowed bool
	}{
		{"the first keys", func() {}, true},
		{"renewed keys", func() { renew("the-second") }, true},
		{"a file that is being replaced", func() { write("") }, true},
		{"keys that have expired", func() { valid.Store("third") }, false},
		{"keys that were renewed late", func() { renew("third") }, true},
	} {
		step.do()
		if err := objstore.PutBytes(t.Context(), s, "k", nil); (err == nil) != step.allowed {
			t.Errorf("%s: %v", step.name, err)
		}
	}
}
