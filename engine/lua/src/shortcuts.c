/*
** The sandbox wraps some of Lua's functions in Lua, to guard its read-only
** tables, which all have metatables. A shortcut serves a valid call on a table
** without one, and leaves all else to the wrapper (LUA_DECLINE). A part of
** all.c.
*/

static int isplaintable (lua_State *L) {
  return L->top > L->base && ttistable(L->base) && hvalue(L->base)->metatable == NULL;
}


static int quickpairs (lua_State *L) {
  if (!isplaintable(L)) return LUA_DECLINE;
  lua_pushvalue(L, lua_upvalueindex(2));
  lua_pushvalue(L, 1);
  lua_pushnil(L);
  return 3;
}


static int quicknext (lua_State *L) {
  if (!isplaintable(L)) return LUA_DECLINE;
  if (!lua_isnoneornil(L, 2) && ttisnil(luaH_get(hvalue(L->base), L->base + 1))) return LUA_DECLINE;
  return luaB_next(L);
}


static int quickrawget (lua_State *L) {
  return isplaintable(L) && lua_gettop(L) >= 2 ? luaB_rawget(L) : LUA_DECLINE;
}


static int quickinsert (lua_State *L) {
  return isplaintable(L) && lua_gettop(L) == 2 ? tinsert(L) : LUA_DECLINE;
}


static int quickremove (lua_State *L) {
  return isplaintable(L) && (lua_gettop(L) == 1 || ttisnumber(L->base + 1)) ? tremove(L) : LUA_DECLINE;
}


/* shortcut(name, wrapper [, next]): the function that scripts get in the wrapper's place */
LUA_API int lua_shortcut (lua_State *L) {
  static const char *const names[] = {"insert", "next", "pairs", "rawget", "remove", NULL};
  static const lua_CFunction functions[] = {quickinsert, quicknext, quickpairs, quickrawget, quickremove};
  int which = luaL_checkoption(L, 1, NULL, names);
  lua_settop(L, 3);
  lua_pushcclosure(L, functions[which], 2);
  return 1;
}
