mod cluster;
mod restored;
mod script;
mod timers;
