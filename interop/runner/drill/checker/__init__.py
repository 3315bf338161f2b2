"""The checker: it watches a run, gathers what all parts hold at the end, and applies its rules."""
