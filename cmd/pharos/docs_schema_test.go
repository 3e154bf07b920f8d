package main

import (
	"encoding/json"
	"testing"
)

func TestDocsSchema(t *testing.T) {
	text, stderr, code := pharos(t, "", "docs", "schema")
	var schema struct {
		Dialect    string `json:"$schema"`
		Properties map[string]any
	}
	if err := json.Unmarshal([]byte(text), &schema); code != 0 || err != nil || schema.Dialect == "" || schema.Properties["pools"] == nil {
		t.Errorf("exit code %d, %v: %s%.200s", code, err, stderr, text)
	}
}
