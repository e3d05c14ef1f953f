package main

import (
	"fmt"
	"os"
	"strings"
)

// replaceSection replaces the text between the markers of a table in a document.
func replaceSection(document, name, text string) (string, error) {
	begin := fmt.Sprintf("<!-- bench:%s begin -->\n", name)
	end := fmt.Sprintf("<!-- bench:%s end -->", name)
	before, rest, ok := strings.Cut(document, begin)
	if !ok {
		return "", fmt.Errorf("no line %q", strings.TrimSpace(begin))
	}
	_, after, ok := strings.Cut(rest, end)
	if !ok {
		return "", fmt.Errorf("no %q after its begin", end)
	}
	return before + begin + "\n" + strings.TrimSpace(text) + "\n\n" + end + after, nil
}

// writeSection replaces the text between the markers of a table in a file.
func writeSection(path, name, text string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("write the %s table: %w", name, err)
	}
	document, err := replaceSection(string(old), name, text)
	if err != nil {
		return fmt.Errorf("write the %s table into %s: %w", name, path, err)
	}
	if err := os.WriteFile(path, []byte(document), 0o644); err != nil {
		return fmt.Errorf("write the %s table: %w", name, err)
	}
	return nil
}
