mod cluster;
mod script;
mod timers;
