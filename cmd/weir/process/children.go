package process

import "os"

// RunPluginName is the hidden command that runs the job of a plugin.
const RunPluginName = "run-plugin"

// PluginCommand returns the command that runs the job of a plugin, given its file.
func PluginCommand() ([]string, error) {
	self, err := os.Executable()
	return []string{self, RunPluginName}, err
}

// Isolated is the command that serves an isolated request. It names this very program, even after an upgrade has
// replaced its file.
var Isolated = []string{"/proc/self/exe", "serve-isolated"}
