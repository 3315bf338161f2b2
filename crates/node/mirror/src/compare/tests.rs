//! Each difference between two inventories is found, with its weight.
