package jobfile

import (
	"fmt"
	"os"
)

// FilesWithin returns an Options.ReadFile for a text that was sent to a server. It reads only within the folder of a
// project, and nothing if that is empty.
func FilesWithin(project string) func(path string) ([]byte, error) {
	return func(path string) ([]byte, error) {
		if project == "" {
			return nil, fmt.Errorf("only the text of the flow was sent, and not %s next to it: use weir run or weir test, or the weir dev of a project", path)
		}
		root, err := os.OpenRoot(project)
		if err != nil {
			return nil, err
		}
		defer root.Close()
		return root.ReadFile(path)
	}
}
