package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weirstream/weir/sql/connect/wire"
)

// A sparkClient is one session of Spark Connect.
type sparkClient struct {
	*testing.T
	conn *grpc.ClientConn
}

// startSpark runs weir sql --spark-listen until the test ends.
func startSpark(t *testing.T, args ...string) sparkClient {
	ctx, stop := context.WithCancel(context.Background())
	said, log := io.Pipe()
	cmd, ended := command(), make(chan error)
	cmd.SetArgs(append(args, "--lake", t.TempDir(), "--spark-listen", "127.0.0.1:0"))
	cmd.SetErr(log)
	go func() {
		err := cmd.ExecuteContext(ctx)
		log.CloseWithError(err)
		ended <- err
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	ready, err := bufio.NewReader(said).ReadString('\n')
	go io.Copy(io.Discard, said)
	_, address, found := strings.Cut(strings.TrimSpace(ready), "sc://")
	if !found {
		t.Fatal(ready, err)
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(wire.Codec{})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return sparkClient{t, conn}
}

// call returns the bytes of all responses.
func (c sparkClient) call(method string, request any) (all string, _ error) {
	stream, err := c.conn.NewStream(c.Context(), &grpc.StreamDesc{ServerStreams: true}, "/"+wire.Service+"/"+method)
	if err == nil {
		err = stream.SendMsg(request)
	}
	for err == nil {
		var response []byte
		err = stream.RecvMsg(&response)
		all += string(response)
	}
	if err == io.EOF {
		err = nil
	}
	return all, err
}

// A session has the zone of the cluster's projects. If that is unknown, it runs nothing until it has set one.
func TestSparkHasTheZoneOfTheProjects(t *testing.T) {
	const key = "spark.sql.session.timeZone"
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"projects": [{"project": "a", "sql": {"time_zone": "Asia/Tokyo"}}]}`)
	}))
	defer cluster.Close()
	silent := httptest.NewServer(http.NotFoundHandler())
	defer silent.Close()
	plan := &wire.Plan{Root: &wire.Relation{SQL: &wire.SQL{
		Query: "SELECT concat('day ', CAST(TIMESTAMP'2026-01-01 23:30:00Z' AS DATE))",
	}}}
	day := &wire.ExecutePlanRequest{SessionID: "s", Plan: plan}
	schema := &wire.AnalyzePlanRequest{SessionID: "s", Schema: &wire.OfPlan{Plan: plan}}
	get := &wire.ConfigRequest{SessionID: "s", Operation: &wire.ConfigOperation{Get: &wire.ConfigKeys{Keys: []string{key}}}}
	set := &wire.ConfigRequest{SessionID: "s", Operation: &wire.ConfigOperation{
		Set: &wire.ConfigSet{Pairs: []*wire.KeyValue{{Key: key, Value: new("America/Lima")}}},
	}}
	expect := func(c sparkClient, method string, request any, want string) {
		t.Helper()
		if got, err := c.call(method, request); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%s: got %q, %v, want %q", method, got, err, want)
		}
	}

	c := startSpark(t, "--job-manager", cluster.URL)
	expect(c, "Config", get, "Asia/Tokyo")
	expect(c, "ExecutePlan", day, "day 2026-01-02")

	c = startSpark(t, "--job-manager", silent.URL)
	for method, request := range map[string]any{"Config": get, "ExecutePlan": day, "AnalyzePlan": schema} {
		expect(c, method, request, "spark.conf.set")
	}
	if _, err := c.call("Config", set); err != nil {
		t.Fatal(err)
	}
	expect(c, "ExecutePlan", day, "day 2026-01-01")
}
