package audits

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/node/audits/ledger"
	"github.com/weirstream/weir/sql/viewaudit"
)

// This file is the process of an audit. It passes on no error of a store, a connector or DuckDB, because those may
// quote rows, and an erasure should not have to clean the outcomes and logs of audits.

// CheckpointsVariable names the environment variable with the location of the checkpoint store.
const CheckpointsVariable = "WEIR_AUDITED_CHECKPOINTS"

// A Request is the argument of the process.
type Request struct {
	viewaudit.Request
	Checkpoint checkpoint.Ref // the newest of the view's job whose output is committed; zero if there is none
}

func unchecked(keys viewaudit.Range, reason string) ledger.Report {
	check := model.NotChecked(reason)
	return ledger.Report{Rows: viewaudit.Result{AuditCheck: check, Keys: keys}, State: check}
}

// RunTask is weir task audit. weirSQL is the path of that program, or empty if it is not installed.
func RunTask(ctx context.Context, argument, weirSQL string) error {
	var req Request
	if err := json.Unmarshal([]byte(argument), &req); err != nil {
		return err
	}
	report := unchecked(req.Keys, "weir-sql is not installed on the task manager")
	// The state comes first, because the job soon deletes the checkpoint.
	report.State, report.Build = CheckState(ctx, os.Getenv(CheckpointsVariable), os.Getenv("WEIR_LAKE"), req)
	if weirSQL != "" {
		compare := exec.CommandContext(ctx, weirSQL, viewaudit.Arg)
		compare.Stdin = bytes.NewReader([]byte(argument))
		out, err := compare.Output()
		report.Rows.Reason = ""
		if err != nil || json.Unmarshal(out, &report.Rows) != nil {
			report.Rows = unchecked(req.Keys, "weir-sql has failed, and may be of another version than weir").Rows
		}
	}
	text, err := json.Marshal(report)
	if err != nil {
		return err
	}
	return os.WriteFile(os.Getenv("WEIR_ANSWER"), text, 0o600)
}
