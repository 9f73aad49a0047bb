package main

import (
	"path/filepath"
	"testing"
)

// The lab projects of earlier releases have these flags in their build command.
func TestIncludedFolderAppearsBelowThisOne(t *testing.T) {
	*include, *exclude = "../lab", "hooks.go"
	defer func() { *include, *exclude = "", "" }()
	files, err := includedFiles()
	path := filepath.FromSlash
	if err != nil || files[path("lab/lab.go")] != path("../lab/lab.go") || files[path("lab/hooks.go")] != "" {
		t.Errorf("got %v, %v", files, err)
	}
}
