/*
** $Id: lmem.c,v 1.70.1.1 2007/12/27 13:02:25 roberto Exp $
** Interface to Memory Manager
** See Copyright Notice in lua.h
*/


#include <stddef.h>
#include <string.h>

#define lmem_c
#define LUA_CORE

#include "lua.h"

#include "ldebug.h"
#include "ldo.h"
#include "lmem.h"
#include "lobject.h"
#include "lstate.h"



/*
** About the realloc function:
** void * frealloc (void *ud, void *ptr, size_t osize, size_t nsize);
** (`osize' is the old size, `nsize' is the new size)
**
** Lua ensures that (ptr == NULL) iff (osize == 0).
**
** * frealloc(ud, NULL, 0, x) creates a new block of size `x'
**
** * frealloc(ud, p, x, 0) frees the block `p'
** (in this specific case, frealloc must return NULL).
** particularly, frealloc(ud, NULL, 0, 0) does nothing
** (which is equivalent to free(NULL) in ANSI C)
**
** frealloc returns NULL if it cannot create or reallocate the area
** (any reallocation to an equal or smaller size cannot fail!)
*/



#define MINSIZEARRAY	4


void *luaM_growaux_ (lua_State *L, void *block, int *size, size_t size_elems,
                     int limit, const char *errormsg) {
  void *newblock;
  int newsize;
  if (*size >= limit/2) {  /* cannot double it? */
    if (*size >= limit)  /* cannot grow even a little? */
      luaG_runerror(L, errormsg);
    newsize = limit;  /* still have at least one free place */
  }
  else {
    newsize = (*size)*2;
    if (newsize < MINSIZEARRAY)
      newsize = MINSIZEARRAY;  /* minimum size */
  }
  newblock = luaM_reallocv(L, block, *size, newsize, size_elems);
  *size = newsize;  /* update only when everything else is OK */
  return newblock;
}


void *luaM_toobig (lua_State *L) {
  luaG_runerror(L, "memory allocation error: block too big");
  return NULL;  /* to avoid warnings */
}



/*
** Small blocks are allocated in multiples of SPARESTEP bytes, so that a freed
** one can serve any size of its class. `totalbytes' counts the sizes that were
** asked for, and no spare blocks.
*/
#define issmall(size)	((size) - 1 < MAXSPARESIZE)  /* false for 0 */
#define sizeclass(size)	(((size) + SPARESTEP - 1) / SPARESTEP)
#define blocksize(size)	(issmall(size) ? sizeclass(size) * SPARESTEP : (size))


static void *callalloc (lua_State *L, void *block, size_t osize, size_t nsize) {
  global_State *g = G(L);
  lua_assert((osize == 0) == (block == NULL));
  if (nsize > osize && L->errorJmp != NULL && g->totalbytes + (nsize - osize) > g->maxbytes)
    luaD_throw(L, LUA_ERRMEM);
  block = (*g->frealloc)(g->ud, block, blocksize(osize), blocksize(nsize));
  if (block == NULL && nsize > 0)
    luaD_throw(L, LUA_ERRMEM);
  lua_assert((nsize == 0) == (block == NULL));
  g->totalbytes = (g->totalbytes - osize) + nsize;
  return block;
}


inline void *luaM_malloc_ (lua_State *L, size_t size) {
  global_State *g = G(L);
  void *block = issmall(size) ? g->spare.list[sizeclass(size)] : NULL;
  if (block == NULL || g->totalbytes + size > g->maxbytes)
    return callalloc(L, NULL, 0, size);
  g->spare.list[sizeclass(size)] = *cast(void **, block);
  __builtin_prefetch(*cast(void **, block), 1);
  g->spare.bytes -= blocksize(size);
  g->totalbytes += size;
  return block;
}


inline void luaM_free_ (lua_State *L, void *block, size_t size) {
  global_State *g = G(L);
  if (issmall(size) && g->spare.bytes < LUAI_MAXSPARE) {
    *cast(void **, block) = g->spare.list[sizeclass(size)];
    g->spare.list[sizeclass(size)] = block;
    g->spare.bytes += blocksize(size);
    g->totalbytes -= size;
  }
  else if (size > 0)
    callalloc(L, block, size, 0);
}


/* returns all spare blocks to the allocator */
void luaM_freespare (lua_State *L) {
  global_State *g = G(L);
  size_t c;
  for (c = 1; c <= sizeclass(MAXSPARESIZE); c++) {
    while (g->spare.list[c] != NULL) {
      void *block = g->spare.list[c];
      g->spare.list[c] = *cast(void **, block);
      (*g->frealloc)(g->ud, block, c * SPARESTEP, 0);
    }
  }
  g->spare.bytes = 0;
}


/*
** generic allocation routine.
*/
void *luaM_realloc_ (lua_State *L, void *block, size_t osize, size_t nsize) {
  void *moved;
  if (osize == 0)
    return nsize == 0 ? NULL : luaM_malloc_(L, nsize);
  if (nsize <= osize || !issmall(nsize))
    return callalloc(L, block, osize, nsize);
  moved = luaM_malloc_(L, nsize);
  memcpy(moved, block, osize);
  luaM_free_(L, block, osize);
  return moved;
}

