package target

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/config"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeCluster returns the address of a job manager that names a lake and the Kafka NAME:9092.
func fakeCluster(t *testing.T, name, lake string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"connections": [{"kind": "kafka", "name": "default", "bootstrap.servers": "%s:9092"}, {"kind": "lake", "name": "default", "root": %q}]}`, name, lake)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestFind(t *testing.T) {
	top, gone := t.TempDir(), httptest.NewServer(nil)
	prod, other, far := fakeCluster(t, "prod", "s3://prod/lake"), fakeCluster(t, "other", "s3://other/lake"), fakeCluster(t, "far", top+"/not/here")
	gone.Close()
	fill := strings.NewReplacer("PROD", prod, "OTHER", other, "FAR", far, "GONE", gone.Listener.Addr().String()).Replace
	const project = "project: shop\nenvironments: {prod: {cluster: 'PROD'}, safe: {cluster: 'PROD', tls_ca: ca.pem}}\n"
	for path, text := range map[string]string{
		"shop/weir.yaml": project, "shop/flows/x": "", "new/weir.yaml": project, "broken/weir.yaml": "project: [", "plain/x": "", "node/weir-data/lake/x": "",
	} {
		ok(t, os.MkdirAll(filepath.Dir(filepath.Join(top, path)), 0o755))
		ok(t, os.WriteFile(filepath.Join(top, path), []byte(fill(text)), 0o644))
	}
	shop, err := config.Read(filepath.Join(top, "shop"))
	ok(t, err)
	ok(t, shop.SetRunning(config.Running{REST: "dev:1", Kafka: "dev:9092", Lake: "/dev-lake"}))

	// An empty expectation is not asked for. One that begins with ! is part of an error.
	for _, tt := range []struct{ dir, line, address, lake, kafka, warning string }{
		{dir: "plain", address: DefaultAddress, lake: DefaultLake},
		{dir: "plain", line: "WEIR_LAKE=v WEIR_KAFKA=v:1", lake: "v", kafka: "v:1"},
		{dir: "plain", line: "WEIR_JOB_MANAGER=OTHER", address: "OTHER", lake: "s3://other/lake", kafka: "other:9092"},
		{dir: "plain", line: "WEIR_JOB_MANAGER=OTHER --job-manager=PROD", address: "PROD", lake: "s3://prod/lake"},
		{dir: "node", line: "WEIR_JOB_MANAGER=GONE", lake: "!cannot use the lake of the cluster", kafka: "!no job manager answers"},
		{dir: "node", line: "--job-manager=GONE,GONE", kafka: "!check that the cluster at"},
		{dir: "shop", line: "--env=prod --job-manager=GONE", kafka: "!check that the cluster at"},
		{dir: "node", line: "--job-manager=GONE --login", lake: DefaultLake, warning: "serving ./weir-data/lake"},
		{dir: "plain", line: "--job-manager=GONE --login", lake: "!cannot use the lake of the cluster"},
		{dir: "plain", line: "--job-manager=FAR", lake: "!which this machine does not have"},
		{dir: "plain", line: "--env=prod --lake=f --kafka=f:1 --job-manager=PROD", address: "!no weir.yaml", lake: "!no weir.yaml", kafka: "!no weir.yaml"},
		{dir: "plain", line: "WEIR_ENV=prod --lake=f", address: "!WEIR_ENV=prod names an environment", lake: "f"},
		{dir: "new", address: DefaultAddress, lake: "weir-data/lake"},
		{dir: "shop/flows", address: "dev:1", lake: "/dev-lake", kafka: "dev:9092"},
		{dir: "shop/flows", line: "WEIR_JOB_MANAGER=GONE WEIR_LAKE=task", address: "GONE", lake: "task"}, // a task of a DAG
		{dir: "shop/flows", line: "--env=prod WEIR_JOB_MANAGER=OTHER WEIR_KAFKA=v:1", address: "PROD", lake: "s3://prod/lake", kafka: "prod:9092"},
		{dir: "shop", line: "WEIR_ENV=prod WEIR_JOB_MANAGER=OTHER", address: "PROD", warning: "WEIR_JOB_MANAGER is ignored"},
		{dir: "shop", line: "--env=dev WEIR_JOB_MANAGER=OTHER", address: "dev:1", lake: "/dev-lake", kafka: "dev:9092"},
		{dir: "shop", line: "--env=prod --job-manager=OTHER --lake=f --kafka=f:1", address: "OTHER", lake: "f", kafka: "f:1"},
		{dir: "shop", line: "--env=prod WEIR_LAKE=s3://other/lake?key=k", lake: "!is s3://prod/lake, but WEIR_LAKE is s3://other/lake: unset"},
		{dir: "shop", line: "--env=prod WEIR_LAKE=s3://prod/lake/?region=r", lake: "s3://prod/lake/?region=r"},
		{dir: "shop/flows", line: "--env=safe", lake: "!../ca.pem"},
		{dir: "shop", line: "--env=prd", address: `!did you mean "prod"`, lake: `!did you mean "prod"`},
		{dir: "broken", address: "!weir.yaml", lake: "!weir.yaml", kafka: "!weir.yaml"},
		{dir: "broken", line: "--lake=f --kafka=f:1", lake: "f", kafka: "f:1"},
		{dir: "broken", line: "WEIR_JOB_MANAGER=PROD", address: "PROD", lake: "s3://prod/lake", kafka: "prod:9092"},
	} {
		t.Run(tt.dir+" "+tt.line, func(t *testing.T) {
			t.Chdir(filepath.Join(top, tt.dir))
			for _, name := range []string{"ENV", "JOB_MANAGER", "LAKE", "KAFKA"} {
				t.Setenv("WEIR_"+name, "")
			}
			cmd, stderr := new(cobra.Command), new(strings.Builder)
			cmd.SetErr(stderr)
			AddLakeFlags(cmd)
			cmd.Flags().String("kafka", "", "")
			cmd.Flags().Bool("login", false, "")
			ok(t, cmd.ParseFlags(strings.Fields(fill(tt.line))))
			for _, pair := range cmd.Flags().Args() {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			found := Find(cmd, ".")
			expect := func(want string, get func() (string, error)) {
				if want == "" {
					return
				}
				got, err := get()
				part, fails := strings.CutPrefix(fill(want), "!")
				if fails != (err != nil) || fails && !strings.Contains(err.Error(), part) || !fails && got != part {
					t.Errorf("got %q, %v: want %s", got, err, want)
				}
			}
			expect(tt.address, func() (string, error) { return found.Address, found.Err() })
			expect(tt.lake, func() (string, error) { return found.Lake(t.Context()) })
			expect(tt.kafka, func() (string, error) { return found.Kafka(t.Context()) })
			if got := stderr.String(); !strings.Contains(got, tt.warning) || tt.warning == "" && got != "" {
				t.Errorf("it printed %q, want %s", got, cmp.Or(tt.warning, "nothing"))
			}
		})
	}
}

// A command fails rather than guess an endpoint that the cluster does not tell.
func TestHiddenEndpoint(t *testing.T) {
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "WEIR_LAKE"} {
		t.Setenv(name, "")
	}
	lake := api.Connection{Root: "s3://b/lake", HiddenEndpoint: true}
	if root, err := OfDev(config.Running{}, "").locate(t.Context(), lake); err == nil {
		t.Errorf("the lake is %s", root)
	}
	const whole = "s3a://b/lake/?endpoint=${secret:endpoint}"
	if root, err := OfDev(config.Running{Lake: whole}, t.TempDir()).locate(t.Context(), lake); root != whole {
		t.Errorf("the lake is %s, %v", root, err)
	}
}

// A command has the cluster's KMS key or its own, and never falls back on the bucket's default encryption.
func TestKMSKey(t *testing.T) {
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "WEIR_LAKE"} {
		t.Setenv(name, "")
	}
	const root, own = "s3://b/lake", "s3://b/lake?sse_kms_key_id=${secret:key}"
	told, hidden := api.Connection{Root: root, Options: "sse_kms_key_id=k"}, api.Connection{Root: root, HiddenKMSKey: true}
	for _, tt := range []struct {
		lake        api.Connection
		known, want string
	}{
		{told, "", root + "?sse_kms_key_id=k"}, {told, own, own},
		{hidden, "", ""}, {hidden, root + "?region=r", ""}, {hidden, own, own},
		{api.Connection{Root: "${secret:root}", Options: told.Options}, "", ""},
	} {
		got, err := OfDev(config.Running{Lake: tt.known}, t.TempDir()).locate(t.Context(), tt.lake)
		if got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
}
