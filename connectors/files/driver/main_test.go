package driver

import (
	"testing"

	"go.uber.org/goleak"
)

// No test leaves a goroutine behind, but that of the HDFS connection, which a process shares.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/colinmarc/hdfs/v2/internal/rpc.(*NamenodeConnection).renewLeases"))
}
