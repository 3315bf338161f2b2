mod cluster;
mod endpoints;
mod restored;
mod script;
mod timers;
